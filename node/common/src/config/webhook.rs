//! The `[webhook]` section. Chat services put a secret in the URL, so no message may show the URL.

use std::fmt;
use std::path::PathBuf;

use http::{HeaderName, Uri};
use serde::Deserialize;
use twinrail_proto::domain::Severity;

use super::{Check, Problem, check_path, problem_if};

#[derive(Clone, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct WebhookConfig {
    url: String,
    pub ca_file: Option<PathBuf>,
    pub secret_file: Option<PathBuf>,
    secret_header: Option<String>,
    pub min_severity: Option<Severity>,
}

impl WebhookConfig {
    pub fn url(&self) -> Result<Uri, Problem> {
        let url: Uri = self.url.trim().parse().unwrap_or_default();
        let host = url.host().unwrap_or_default();
        let authority = url.authority().map_or("", |authority| authority.as_str());
        let problem = if host.is_empty() || !matches!(url.scheme_str(), Some("http" | "https")) {
            "must be a URL that begins with http:// or https://"
        } else if authority.contains('@') {
            "must not contain a login; use `secret_file`"
        } else if authority != host && url.port_u16().unwrap_or(0) == 0 {
            "the port must be 1 to 65535"
        } else {
            return Ok(url);
        };
        Err(Problem::new("webhook.url", problem))
    }

    pub fn secret_header(&self) -> Result<HeaderName, Problem> {
        let name = self.secret_header.as_deref().unwrap_or("Authorization");
        name.parse().map_err(|_| Problem::new("webhook.secret_header", "must be a header's name, such as X-Api-Key"))
    }
}

impl Check for WebhookConfig {
    fn problems(&self) -> Vec<Problem> {
        let is_plain = self.url().is_ok_and(|url| url.scheme_str() == Some("http"));
        let lacks_secret = self.secret_header.is_some() && self.secret_file.is_none();
        let problems = [
            self.url().err(),
            self.secret_header().err(),
            check_path("webhook.ca_file", self.ca_file.as_deref()).err(),
            check_path("webhook.secret_file", self.secret_file.as_deref()).err(),
            problem_if(is_plain && self.ca_file.is_some(), "webhook.ca_file", "requires an https URL"),
            problem_if(lacks_secret, "webhook.secret_header", "requires `secret_file`"),
        ];
        problems.into_iter().flatten().collect()
    }
}

impl fmt::Debug for WebhookConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WebhookConfig").finish_non_exhaustive()
    }
}

/// Shortens each URL to its scheme. The TOML parser's errors quote the line with the mistake.
pub(super) fn hide_urls(message: &str) -> String {
    let mut parts = message.split("://");
    let first = parts.next();
    let is_in_url = |character: char| !character.is_whitespace() && !['"', '\''].contains(&character);
    let others = parts.map(|part| part.trim_start_matches(is_in_url));
    first.into_iter().chain(others).collect::<Vec<_>>().join("://...")
}

#[cfg(test)]
mod tests {
    use crate::config::{parse_director, review};

    #[test]
    fn mistakes_are_reported_without_the_url() {
        for (section, expected) in [
            ("", "webhook.url: must be a URL"),
            ("url = 'chat.example/s3cret'", "webhook.url: must be a URL"),
            ("url = 'https://chat.example/s3cret'\nmin_severity = 'high'", "`critical`, `warning`, `info`"),
            ("url = 'https://me:s3cret@chat.example'", "must not contain a login"),
            ("url = 'https://chat.example:70000/s3cret'", "the port must be"),
            ("url = https://chat.example/s3cret", "url = https://..."),
            ("uri = 'https://chat.example/s3cret'", "unknown field `uri`"),
            ("url = 'http://[::1]/s3cret'\nca_file = '/ca'", "requires an https URL"),
            ("url = 'http://[::1]:80'\nsecret_header = 'X-Key'", "requires `secret_file`"),
            ("url = 'http://[::1]:80'\nsecret_header = 'X-Key: s3cret'", "must be a header's name"),
        ] {
            let text = format!("{}[webhook]\n{section}", include_str!("../../../samples/director.toml"));
            let error = parse_director("director.toml".as_ref(), &text).unwrap_err();
            let shown = format!("{error} {:?}", review(&text));
            assert!(shown.contains(expected) && !shown.contains("s3cret"), "{shown}");
        }
    }
}
