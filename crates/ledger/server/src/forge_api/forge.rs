//! The kinds of forges, and where they have their APIs.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Forge {
    Github,
    Gitlab,
    Gitea,
}

impl Forge {
    pub(crate) const ALL: [Self; 3] = [Self::Github, Self::Gitlab, Self::Gitea];

    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        Self::ALL.into_iter().find(|forge| forge.name() == text).ok_or(r#"must be "github", "gitlab" or "gitea""#)
    }

    /// The public service at an origin, such as `https://github.com`.
    pub(crate) fn at(origin: &str) -> Option<Self> {
        match origin {
            "https://github.com" => Some(Self::Github),
            "https://gitlab.com" => Some(Self::Gitlab),
            _ => None,
        }
    }

    /// The forge's name in settings and routes, and as the actor of events.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Github => "github",
            Self::Gitlab => "gitlab",
            Self::Gitea => "gitea",
        }
    }

    /// The usual URL of the API of an installation.
    pub(crate) fn api_at(self, origin: &str) -> String {
        match self {
            Self::Github if origin == "https://github.com" || origin.ends_with(".ghe.com") => {
                origin.replace("://", "://api.")
            }
            Self::Github => format!("{origin}/api/v3"),
            Self::Gitlab => format!("{origin}/api/v4"),
            Self::Gitea => format!("{origin}/api/v1"),
        }
    }

    /// The path of a repository within the API.
    pub fn path_of(self, repository: &str) -> String {
        match self {
            Self::Github | Self::Gitea => format!("/repos/{repository}"),
            Self::Gitlab => format!("/projects/{}", repository.replace('/', "%2F")),
        }
    }
}
