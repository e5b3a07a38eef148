//! Ended logins as a table, with one row for each account. Pure.

use crate::stamp::LoginStamp;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use starling_access::Alias;
use starling_cluster::messaging::Topic;
use starling_tables::{Table, all_but_latest};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hash;

/// Logouts of an account that are stored one by one. A further one ends all logins up to the oldest of them.
const LOGOUTS_MAX: usize = 50;
/// Rows beyond which further accounts cannot log out. Dropping a row instead would make its logins valid again.
const ACCOUNTS_MAX: usize = 100_000;
/// Rows that only have the date of a meeting token. Beyond the limit, the oldest are dropped.
const TOKEN_DATES_MAX: usize = 20_000;
/// Time by which a row outlasts its last cookie or token date, so that nodes whose clocks differ agree.
const KEPT_MS: i64 = 24 * 3_600_000;
/// Time by which the stored date of an account's newest token is ahead, so that its joins cause one write in this time.
const TOKEN_DATE_LEAD_MS: i64 = 10_000;

/// The table has no space for the logout of a further account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the cluster stores the logouts of {ACCOUNTS_MAX} accounts, which is the limit until some of them expire")]
pub(crate) struct TooManyAccounts;

/// A login that its user has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Logout {
    issued_ms: i64,
    id: u64,
}

impl Logout {
    fn of(stamp: LoginStamp) -> Self {
        Self { issued_ms: stamp.issued_ms, id: stamp.id }
    }
}

/// The ended logins of one account. Times are Unix times in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct AccountRow {
    /// Hash of the account, so that the table holds no names.
    key: String,
    /// Latest offboarding; 0 = none. It ends all logins, and the meeting tokens up to this date.
    ended_ms: i64,
    /// The latest `ended_ms` after which an operator has let the account log in again.
    readmitted_ms: i64,
    /// A date after those of all the account's meeting tokens, by the clocks of the nodes that issued them.
    newest_token_ms: i64,
    logouts: BTreeSet<Logout>,
    /// Logins up to this time have ended. It replaces the logouts beyond [`LOGOUTS_MAX`].
    logged_out_until_ms: i64,
    expires_ms: i64,
}

impl AccountRow {
    fn empty(account: &str) -> Self {
        Self { key: key(account), ..Self::default() }
    }

    fn merge(&mut self, other: Self) {
        self.ended_ms = self.ended_ms.max(other.ended_ms);
        self.readmitted_ms = self.readmitted_ms.max(other.readmitted_ms);
        self.newest_token_ms = self.newest_token_ms.max(other.newest_token_ms);
        self.logged_out_until_ms = self.logged_out_until_ms.max(other.logged_out_until_ms);
        self.expires_ms = self.expires_ms.max(other.expires_ms);
        self.logouts.extend(other.logouts);

        if let Some(newest_excess) = self.logouts.iter().nth_back(LOGOUTS_MAX) {
            self.logged_out_until_ms = self.logged_out_until_ms.max(newest_excess.issued_ms);
        }
        let until_ms = self.logged_out_until_ms;
        self.logouts.retain(|logout| logout.issued_ms > until_ms);
    }

    fn is_offboarded(&self) -> bool {
        self.ended_ms > self.readmitted_ms
    }

    fn ends_nothing(&self) -> bool {
        self.ended_ms == 0 && self.logged_out_until_ms == 0 && self.logouts.is_empty()
    }
}

fn key(account: &str) -> String {
    URL_SAFE_NO_PAD.encode(&Sha256::digest(account.as_bytes())[..18])
}

/// The date for a new meeting token.
#[derive(Debug)]
pub(crate) struct TokenDate {
    pub(crate) issued_ms: i64,
    /// The change that lets other nodes end the token, unless an earlier one does.
    pub(crate) change: Option<AccountRow>,
}

/// All ended logins. Methods that return a row change nothing: the caller publishes the row.
#[derive(Debug, Default)]
pub(crate) struct LoginTable {
    rows: BTreeMap<String, AccountRow>,
}

impl LoginTable {
    fn row(&self, account: &str) -> Option<&AccountRow> {
        self.rows.get(&key(account))
    }

    /// The stamp of a new login, which nothing has ended, also if the clock is slow.
    pub(crate) fn begin(&self, account: &str, id: u64, now_ms: i64) -> LoginStamp {
        let row = self.row(account);
        let issued_ms = now_ms.max(row.map_or(0, |row| row.logged_out_until_ms).saturating_add(1));
        let after_ms = row.map_or(0, |row| row.ended_ms);
        LoginStamp { id, issued_ms, after_ms }
    }

    pub(crate) fn has_ended(&self, account: &str, stamp: LoginStamp) -> bool {
        self.row(account).is_some_and(|row| {
            row.is_offboarded()
                || stamp.after_ms < row.ended_ms
                || stamp.issued_ms <= row.logged_out_until_ms
                || row.logouts.contains(&Logout::of(stamp))
        })
    }

    pub(crate) fn ends_token(&self, account: &str, issued_ms: i64) -> bool {
        self.row(account).is_some_and(|row| row.is_offboarded() || row.ended_ms > 0 && issued_ms <= row.ended_ms)
    }

    /// Whether the account with this alias must not log in. An alias and a key are beginnings of the same hash.
    pub(crate) fn is_offboarded(&self, account: Alias) -> bool {
        let prefix = URL_SAFE_NO_PAD.encode(&account.0[..6]);
        let mut rows = self.rows.range(prefix.clone()..).take_while(|(key, _)| key.starts_with(&prefix));
        rows.any(|(key, row)| {
            row.is_offboarded() && URL_SAFE_NO_PAD.decode(key).is_ok_and(|hash| hash.starts_with(&account.0))
        })
    }

    /// Lets an offboarded account log in again. Its earlier logins and tokens stay ended.
    pub(crate) fn readmit(&self, account: &str) -> Option<AccountRow> {
        let row = self.row(account).filter(|row| row.is_offboarded())?;
        Some(AccountRow { readmitted_ms: row.ended_ms, ..row.clone() })
    }

    /// Ends one login, which would last until `until_s`.
    pub(crate) fn log_out(
        &self,
        account: &str,
        stamp: LoginStamp,
        until_s: i64,
    ) -> Result<AccountRow, TooManyAccounts> {
        if self.rows.len() >= ACCOUNTS_MAX && self.row(account).is_none_or(AccountRow::ends_nothing) {
            return Err(TooManyAccounts);
        }
        let logouts = BTreeSet::from([Logout::of(stamp)]);
        let expires_ms = until_s.saturating_mul(1_000).saturating_add(KEPT_MS);
        Ok(AccountRow { logouts, expires_ms, ..AccountRow::empty(account) })
    }

    /// Ends all logins and meeting tokens. The row never expires, because rooms keep renewing a participant's token.
    pub(crate) fn end_all(&self, account: &str, now_ms: i64) -> AccountRow {
        let known_ms = self.row(account).map_or(0, |row| row.newest_token_ms.max(row.ended_ms));
        let ended_ms = now_ms.max(known_ms.saturating_add(1));
        AccountRow { ended_ms, expires_ms: i64::MAX, ..AccountRow::empty(account) }
    }

    /// Dates a new meeting token after the last end of the account's logins, also if the clock is slow.
    pub(crate) fn date_token(&self, account: &str, now_ms: i64) -> TokenDate {
        let row = self.row(account);
        let issued_ms = now_ms.max(row.map_or(0, |row| row.ended_ms).saturating_add(1));
        if row.is_some_and(|row| issued_ms <= row.newest_token_ms) {
            return TokenDate { issued_ms, change: None };
        }

        let newest_token_ms = issued_ms.saturating_add(TOKEN_DATE_LEAD_MS);
        let expires_ms = newest_token_ms.saturating_add(KEPT_MS);
        let change = AccountRow { newest_token_ms, expires_ms, ..AccountRow::empty(account) };
        TokenDate { issued_ms, change: Some(change) }
    }
}

impl Table for LoginTable {
    type Entry = AccountRow;

    const NAME: &str = "ended logins";
    const TOPIC: Topic = Topic(0x1400);
    const KEY: &str = "logins";
    const BATCH_MAX: usize = 200;

    fn id(row: &AccountRow) -> Cow<'_, str> {
        row.key.as_str().into()
    }

    fn versions(row: &AccountRow) -> impl Hash {
        row
    }

    fn has_expired(row: &AccountRow, now_ms: i64) -> bool {
        row.expires_ms <= now_ms
    }

    fn entries(&self) -> impl Iterator<Item = &AccountRow> {
        self.rows.values()
    }

    fn entry(&self, id: &str) -> Option<&AccountRow> {
        self.rows.get(id)
    }

    fn merge(&mut self, row: AccountRow) {
        let empty = AccountRow { key: row.key.clone(), ..AccountRow::default() };
        self.rows.entry(row.key.clone()).or_insert(empty).merge(row);
    }

    fn remove(&mut self, id: &str) {
        self.rows.remove(id);
    }

    fn excess(&self) -> Vec<String> {
        let dates = self.rows.iter().filter(|(_, row)| row.ends_nothing());
        all_but_latest(dates.map(|(id, row)| (row.newest_token_ms, id)), TOKEN_DATES_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADA: &str = "password:ada";
    const BOB: &str = "password:bob";
    const NOW_MS: i64 = 1_700_000_000_000;
    const HOUR_MS: i64 = 3_600_000;
    const UNTIL_S: i64 = 1_700_600_000;

    fn log_out(table: &mut LoginTable, account: &str, stamp: LoginStamp) -> AccountRow {
        let row = table.log_out(account, stamp, UNTIL_S).expect("space for the logout");
        table.merge(row.clone());
        row
    }

    fn log_in_and_out(table: &mut LoginTable, account: &str, times: u32) -> Vec<AccountRow> {
        let once = |number: u32| {
            let stamp = table.begin(account, number.into(), NOW_MS + 1 + i64::from(number / 2));
            log_out(table, account, stamp)
        };
        (0..times).map(once).collect()
    }

    #[test]
    fn logout_ends_only_its_own_login() {
        let mut table = LoginTable::default();
        let laptop = table.begin(ADA, 1, NOW_MS);
        let phone = table.begin(ADA, 2, NOW_MS);
        log_out(&mut table, ADA, laptop);

        assert!(table.has_ended(ADA, laptop));
        assert!(!table.has_ended(ADA, phone));
        assert!(!table.has_ended(BOB, laptop));
        assert!(!table.ends_token(ADA, 0));
    }

    #[test]
    fn many_logouts_revive_no_login_and_spare_other_accounts() {
        let mut table = LoginTable::default();
        let of_ada = table.begin(ADA, 7_000, NOW_MS);
        let ended_of_bob = table.begin(BOB, 1, NOW_MS);
        let open_of_bob = table.begin(BOB, 2, NOW_MS);
        log_out(&mut table, ADA, of_ada);
        log_out(&mut table, BOB, ended_of_bob);
        log_in_and_out(&mut table, ADA, 1_000);

        assert!(table.entries().all(|row| row.logouts.len() <= LOGOUTS_MAX));
        assert!(table.has_ended(ADA, of_ada));
        assert!(table.has_ended(BOB, ended_of_bob));
        assert!(!table.has_ended(BOB, open_of_bob));
        assert!(!table.has_ended(ADA, table.begin(ADA, 7_001, NOW_MS - HOUR_MS)));
    }

    #[test]
    fn copies_are_equal_after_merges_in_any_order() {
        let mut table = LoginTable::default();
        let rows = log_in_and_out(&mut table, ADA, 131);

        let mut reversed = LoginTable::default();
        for row in rows.iter().rev().chain(&rows) {
            reversed.merge(row.clone());
        }
        assert_eq!(reversed.rows, table.rows);
    }

    #[test]
    fn end_covers_fast_clocks_and_spares_later_logins_at_slow_ones() {
        let mut table = LoginTable::default();
        let login = table.begin(ADA, 1, NOW_MS + HOUR_MS);
        let token = table.date_token(ADA, NOW_MS + HOUR_MS);
        table.merge(token.change.expect("the first token is noted"));
        assert!(table.date_token(ADA, NOW_MS + HOUR_MS + 1).change.is_none());

        table.merge(table.end_all(ADA, NOW_MS));
        assert!(table.has_ended(ADA, login));
        assert!(table.ends_token(ADA, token.issued_ms));
        assert!(table.is_offboarded(Alias::of(ADA)) && !table.is_offboarded(Alias::of(BOB)));
        assert!(table.has_ended(ADA, table.begin(ADA, 3, NOW_MS)));

        table.merge(table.readmit(ADA).expect("an offboarded account"));
        assert!(table.has_ended(ADA, login) && !table.is_offboarded(Alias::of(ADA)));
        let later_login = table.begin(ADA, 2, NOW_MS - HOUR_MS);
        let later_token = table.date_token(ADA, NOW_MS - HOUR_MS);
        assert!(!table.has_ended(ADA, later_login));
        assert!(!table.ends_token(ADA, later_token.issued_ms));

        table.merge(table.end_all(ADA, NOW_MS - HOUR_MS));
        assert!(table.has_ended(ADA, later_login));
        assert!(table.ends_token(ADA, later_token.issued_ms));
    }
}
