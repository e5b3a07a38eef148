//! The names by which an operator selects a person. A full name, such as `password:ada`, `bbb:moodle:42` or `identity:ada`, belongs
//! to one person. A short one, such as `ada` or `bigbluebutton:42`, may fit several.

use starling_objects::user_of;
use std::collections::BTreeSet;

const IDENTITY: &str = "identity:";
/// Prefix of an application's user, before the application's name.
const APPLICATION_USER: &str = "bbb:";
/// Prefix of an application's user whose application is unknown.
const UNKNOWN_APPLICATION_USER: &str = "bbb::";
/// Prefix of the user of any application. Releases up to 0.3.0 have stored accounts with it.
pub(super) const ANY_APPLICATION_USER: &str = "bigbluebutton:";

/// The name that an operator has given.
#[derive(Clone, Copy, Debug)]
pub(super) struct PersonName<'a>(pub(super) &'a str);

/// The full name of a participant without an account.
pub(super) fn of_identity(identity: &str) -> String {
    format!("{IDENTITY}{identity}")
}

/// Whether an account names the application that it belongs to.
pub(super) fn names_application(account: &str) -> bool {
    account.starts_with(APPLICATION_USER)
}

impl<'a> PersonName<'a> {
    /// The identity that this name selects.
    pub(super) fn identity(self) -> &'a str {
        self.0.strip_prefix(IDENTITY).unwrap_or(self.0)
    }

    /// Whether this name fits an account.
    pub(super) fn fits(self, account: &str) -> bool {
        let user = user_of(account);
        let is_of_any_application = self
            .0
            .strip_prefix(ANY_APPLICATION_USER)
            .is_some_and(|wanted| names_application(account) && user == Some(wanted));

        account == self.0 || user == Some(self.0) || is_of_any_application
    }

    /// Checks that the full names which this name has matched are those of one person.
    ///
    /// # Errors
    /// A text with the choices.
    pub(super) fn check_unique(self, found: &BTreeSet<String>, has_several_applications: bool) -> Result<(), String> {
        let may_be_several = |name: &String| has_several_applications && name.starts_with(UNKNOWN_APPLICATION_USER);
        let is_unique = found.len() <= 1 && !found.iter().any(|name| may_be_several(name) && name != self.0);
        if is_unique {
            return Ok(());
        }

        let describe = |name: &String| match name.starts_with(UNKNOWN_APPLICATION_USER) {
            true => format!("{name} (in older meetings, whose application is unknown)"),
            false => name.clone(),
        };
        let choices: Vec<String> = found.iter().map(describe).collect();
        Err(format!(
            "{} may be more than one person, so nothing was erased. Choose from: {}",
            self.0,
            choices.join(", ")
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_name_fits_one_account_and_a_short_one_several() {
        let accounts =
            ["password:42", "openid:42", "bbb:moodle:42", "bbb:canvas:42", "jitsi:chat:42", "bbb:moodle:420"];
        let fitting = |name| Vec::from_iter(accounts.into_iter().filter(|account| PersonName(name).fits(account)));

        assert_eq!(fitting("42"), accounts[..5]);
        assert_eq!(fitting("bigbluebutton:42"), accounts[2..4]);
        assert_eq!(fitting("identity:42"), [""; 0]);
        for account in accounts {
            assert_eq!(fitting(account), [account]);
        }
    }

    #[test]
    fn a_user_of_an_unknown_application_needs_the_full_name() {
        let found = BTreeSet::from(["bbb::42".to_owned()]);

        assert!(PersonName("42").check_unique(&found, true).unwrap_err().contains("bbb::42"));
        assert_eq!(PersonName("42").check_unique(&found, false), Ok(()));
        assert_eq!(PersonName("bbb::42").check_unique(&found, true), Ok(()));
    }
}
