//! Reports commits with bytes that are not UTF-8. An old history can have thousands, so one line of the log stands for all.

#[derive(Default)]
pub(crate) struct ReplacedBytes {
    commits: usize,
    example: Option<String>,
}

impl ReplacedBytes {
    pub(crate) fn add(&mut self, commit: &str) {
        self.commits += 1;
        self.example.get_or_insert_with(|| commit.to_owned());
    }

    pub(crate) fn report(self) {
        if let Some(example) = self.example {
            tracing::warn!(commits = self.commits, %example, "bytes that are not UTF-8 were replaced in the messages or authors of commits");
        }
    }
}
