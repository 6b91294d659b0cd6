//! The results of `doctor`.

use serde::Serialize;

#[derive(Clone, Copy, Debug, PartialEq, Serialize, derive_more::Display)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    #[display("ok")]
    Ok,
    #[display("WARNING")]
    Warning,
    #[display("ERROR")]
    Error,
}

#[derive(Serialize)]
struct Finding {
    status: Status,
    check: &'static str,
    text: String,
}

#[derive(Default, Serialize)]
pub struct Findings(Vec<Finding>);

impl Findings {
    pub fn add(&mut self, status: Status, check: &'static str, text: impl Into<String>) {
        self.0.push(Finding { status, check, text: text.into() });
    }

    /// Adds the problems, or `good` if there are none.
    pub fn report(
        &mut self,
        status: Status,
        check: &'static str,
        good: &str,
        problems: impl IntoIterator<Item = String>,
    ) {
        let before = self.0.len();
        problems.into_iter().for_each(|problem| self.add(status, check, problem));
        if self.0.len() == before {
            self.add(Status::Ok, check, good);
        }
    }

    pub fn has_errors(&self) -> bool {
        self.0.iter().any(|finding| finding.status == Status::Error)
    }

    pub fn render(&self) -> String {
        let line = |Finding { status, check, text }: &Finding| {
            format!("{:<8} {check:<15} {}", status.to_string(), text.replace('\n', " "))
        };
        self.0.iter().map(line).collect::<Vec<_>>().join("\n")
    }
}
