//! Questions on the terminal about settings that no flag has. Enter accepts the default.

use super::flags::SetupFlags;
use super::join_token::JoinToken;
use super::settings::LOCAL_PROXY;
use starling::config::Config;
use std::io::{BufRead, Error, ErrorKind, Read as _, Write};

/// Longest answer, bytes; a join token with many API keys is shorter.
const ANSWER_BYTES_MAX: u64 = 64 * 1024;

/// The user's terminal.
pub(crate) struct Terminal<'a> {
    pub(crate) input: &'a mut dyn BufRead,
    pub(crate) output: &'a mut dyn Write,
}

impl Terminal<'_> {
    /// Asks until `accept` returns no error. An empty answer is the default.
    fn ask<T>(
        &mut self,
        question: &str,
        default: &str,
        accept: impl Fn(&str) -> Result<T, String>,
    ) -> Result<T, Error> {
        loop {
            write!(self.output, "{question} [{}]: ", if default.is_empty() { "none" } else { default })?;
            self.output.flush()?;
            let mut line = String::new();
            if (&mut *self.input).take(ANSWER_BYTES_MAX).read_line(&mut line)? == 0 {
                return Err(Error::new(ErrorKind::UnexpectedEof, "the input ended before all questions had answers"));
            }

            let answer = line.trim();
            match accept(if answer.is_empty() { default } else { answer }) {
                Ok(value) => return Ok(value),
                Err(error) => writeln!(self.output, "{error}")?,
            }
        }
    }

    /// Asks for the join token, unless the flags show that this is the first machine.
    pub(crate) fn ask_token(&mut self, flags: &SetupFlags) -> Result<Option<JoinToken>, Error> {
        if !flags.domain.is_empty() {
            return Ok(None);
        }
        self.ask("Join token of a machine that runs already", "", |answer| match answer {
            "" => Ok(None),
            text => JoinToken::parse(text).map(Some).map_err(|error| error.to_string()),
        })
    }

    /// Asks for settings that neither the flags nor the join token has. `is_private` is true if this machine has only
    /// private addresses.
    pub(crate) fn ask_settings(
        &mut self,
        config: &mut Config,
        flags: &SetupFlags,
        has_token: bool,
        is_private: bool,
    ) -> Result<(), Error> {
        if !has_token && flags.domain.is_empty() {
            let default = config.tls.domain.join(" ");
            let question = "Domain that browsers open, such as meet.example.org; none behind a proxy with HTTPS";
            self.ask_setting(config, question, &default, |config, answer| {
                config.tls.domain = answer.split_whitespace().map(str::to_owned).collect();
            })?;
        }

        if !has_token && flags.email.is_none() && !config.tls.domain.is_empty() {
            let default = config.tls.email.clone();
            let question = "E-mail address for messages of the certificate authority";
            self.ask_setting(config, question, &default, |config, answer| config.tls.email = answer.to_owned())?;
        }

        if !has_token && flags.proxy.is_empty() && config.tls.domain.is_empty() {
            let question = "IP addresses from which the proxy connects";
            self.ask_setting(config, question, &LOCAL_PROXY.join(" "), |config, answer| {
                config.trusted_proxies = answer.split_whitespace().map(str::to_owned).collect();
            })?;
        }

        if !has_token && flags.seed.is_empty() {
            let default = config.cluster.seeds.join(" ");
            let question = "Other nodes with the same cluster key, as HOST:PORT; none on the first machine";
            self.ask_setting(config, question, &default, |config, answer| {
                config.cluster.seeds = answer.split_whitespace().map(str::to_owned).collect();
            })?;
        }

        if !has_token && flags.storage.is_none() {
            let default = config.storage.clone();
            let question = "Bucket for recordings and files, as s3://BUCKET/PREFIX; none for the disks of the nodes";
            self.ask_setting(config, question, &default, |config, answer| config.storage = answer.to_owned())?;
        }

        if is_private && flags.node_ip.is_none() {
            let default = config.rtc.node_ip.clone();
            let question = "Public IP address of this machine, which has only private ones; none in a private network";
            self.ask_setting(config, question, &default, |config, answer| config.rtc.node_ip = answer.to_owned())?;
        }

        Ok(())
    }

    fn ask_setting(
        &mut self,
        config: &mut Config,
        question: &str,
        default: &str,
        set: impl Fn(&mut Config, &str),
    ) -> Result<(), Error> {
        let valid = |answer: &str| {
            let mut changed = config.clone();
            set(&mut changed, answer);
            match changed.validate() {
                Ok(()) => Ok(changed),
                Err(error) => Err(error.to_string()),
            }
        };
        *config = self.ask(question, default, valid)?;

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::settings::complete;
    use super::*;

    /// Settings after these answers, and the number of questions.
    fn answered(flags: &SetupFlags, answers: &str) -> (Result<Config, Error>, usize) {
        let mut input = answers.as_bytes();
        let mut output = Vec::new();
        let mut terminal = Terminal { input: &mut input, output: &mut output };
        let mut config = Config::default();
        complete(&mut config, ("key".into(), "secret".into()), "AAAB".into());

        let asked = terminal.ask_token(flags).and_then(|token| {
            assert!(token.is_none());
            terminal.ask_settings(&mut config, flags, false, true)
        });
        (asked.map(|()| config), String::from_utf8(output).unwrap().matches("]: ").count())
    }

    #[test]
    fn invalid_answers_are_asked_again() {
        let answers = "join1-x\n\nhttps://a\nmeet.example.org\nada@example.org\n\ns3://meetings\n203.0.113.7\n";
        let (config, questions) = answered(&SetupFlags::default(), answers);
        let config = config.expect("all answers");
        assert_eq!((&*config.tls.domain[0], &*config.tls.email), ("meet.example.org", "ada@example.org"));
        assert_eq!((&*config.storage, &*config.rtc.node_ip), ("s3://meetings", "203.0.113.7"));
        assert_eq!(questions, 8);
    }

    #[test]
    fn flags_leave_fewer_questions() {
        let flags = SetupFlags { domain: vec![String::new()], storage: Some(String::new()), ..SetupFlags::default() };
        assert_eq!(answered(&flags, "\n\n\n").1, 3);
        assert!(answered(&flags, "\n").0.is_err(), "the input ends before the second answer");
    }
}
