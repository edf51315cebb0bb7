//! Where the credentials come from, and their renewal in the background.
//!
//! object_store renews a token inside the request that finds it five minutes from its end. All other requests wait,
//! and fail if the renewal fails. A slow token service would so outlast the lease of a leader.

use super::amazon::Variables;
use object_store::CredentialProvider;
use object_store::aws::{AwsCredential, AwsCredentialProvider};
use ottla_sync::{Mutex, MutexGuard};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// After this time a request starts a renewal. While the token is good, object_store answers from its cache.
const RENEW_AFTER: Duration = Duration::from_secs(10);
/// How long a token is used after object_store has last returned it: less than the five minutes that it had left.
const USE_FOR: Duration = Duration::from_secs(240);
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(30);

/// The sources that object_store knows, in the order in which it chooses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Keys,
    WebIdentity,
    Container,
    Instance,
}

impl Source {
    pub(super) fn of(variables: &Variables) -> Source {
        let has = |name| variables.contains_key(name);
        if has("AWS_ACCESS_KEY_ID") || has("AWS_SECRET_ACCESS_KEY") {
            Source::Keys
        } else if has("AWS_WEB_IDENTITY_TOKEN_FILE") && has("AWS_ROLE_ARN") {
            Source::WebIdentity
        } else if has("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
            || (has("AWS_CONTAINER_CREDENTIALS_FULL_URI") && has("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"))
        {
            Source::Container
        } else {
            Source::Instance
        }
    }

    /// Logs the source, and the variables that ask for another one.
    pub(super) fn log(self, variables: &Variables) {
        let source = match self {
            Source::Keys => "AWS_ACCESS_KEY_ID",
            Source::WebIdentity => "web identity",
            Source::Container => "the container's role",
            Source::Instance => "the instance's role",
        };
        tracing::info!(source, "credentials for the bucket");
        for (variable, advice) in self.unused(variables) {
            tracing::warn!("{variable} has no effect, and the credentials come from {source}: {advice}");
        }
    }

    fn unused(self, variables: &Variables) -> impl Iterator<Item = (&'static str, &'static str)> {
        let requests = [
            ("AWS_PROFILE", "profiles are not read; use `aws configure export-credentials --format env`"),
            ("AWS_WEB_IDENTITY_TOKEN_FILE", "set AWS_ROLE_ARN too"),
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI", "set AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE too"),
        ];
        requests
            .into_iter()
            .filter(move |(name, _)| self == Source::Instance && variables.contains_key(*name))
    }
}

/// Answers with the last token, and renews it in a task of its own.
#[derive(Clone, Debug)]
pub(super) struct BackgroundRenewal {
    source: AwsCredentialProvider,
    last: Arc<Mutex<Option<Token>>>,
}

#[derive(Debug)]
struct Token {
    credential: Arc<AwsCredential>,
    received: Instant,
    next_renewal: Instant,
}

impl BackgroundRenewal {
    pub(super) fn new(source: AwsCredentialProvider) -> BackgroundRenewal {
        BackgroundRenewal { source, last: Arc::default() }
    }

    fn last(&self) -> MutexGuard<'_, Option<Token>> {
        self.last.lock()
    }

    fn usable(&self) -> Option<Arc<AwsCredential>> {
        let now = Instant::now();
        let mut last = self.last();
        let token = last.as_mut().filter(|token| now < token.received + USE_FOR)?;
        if now >= token.next_renewal {
            token.next_renewal = now + RENEW_AFTER;
            tokio::spawn(self.clone().renew());
        }
        Some(Arc::clone(&token.credential))
    }

    async fn renew(self) {
        let error = match tokio::time::timeout(RENEWAL_TIMEOUT, self.fetch()).await {
            Ok(Ok(_)) => return,
            Ok(Err(error)) => super::explain(error).to_string(),
            Err(_) => format!("no response within {RENEWAL_TIMEOUT:?}"),
        };
        tracing::warn!(
            error,
            "cannot renew the credentials for the bucket; the last ones are used for some minutes"
        );
    }

    async fn fetch(&self) -> object_store::Result<Arc<AwsCredential>> {
        let credential = self.source.get_credential().await?;
        let received = Instant::now();
        *self.last() = Some(Token {
            credential: Arc::clone(&credential),
            received,
            next_renewal: received + RENEW_AFTER,
        });
        Ok(credential)
    }
}

#[async_trait::async_trait]
impl CredentialProvider for BackgroundRenewal {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        match self.usable() {
            Some(credential) => Ok(credential),
            None => self.fetch().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    /// Answers after five seconds, with its key or else an error.
    #[derive(Debug)]
    struct SlowService(Mutex<Option<&'static str>>);

    #[async_trait::async_trait]
    impl CredentialProvider for SlowService {
        type Credential = AwsCredential;

        async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
            sleep(Duration::from_secs(5)).await;
            let key =
                self.0.lock().ok_or(object_store::Error::Generic { store: "S3", source: "away".into() })?;
            Ok(Arc::new(AwsCredential { key_id: key.to_owned(), secret_key: String::new(), token: None }))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn requests_do_not_wait_for_a_renewal_or_fail_with_it() {
        let service = Arc::new(SlowService(Mutex::new(Some("first"))));
        let renewal = BackgroundRenewal::new(service.clone());
        renewal.get_credential().await.unwrap();
        let key_after = async |seconds| {
            let mut key = String::new();
            for _ in 0..seconds {
                sleep(Duration::from_secs(1)).await;
                let begun = Instant::now();
                key.clone_from(&renewal.get_credential().await.unwrap().key_id);
                assert_eq!(begun.elapsed(), Duration::ZERO);
            }
            key
        };
        *service.0.lock() = None;
        assert_eq!(key_after(200).await, "first");
        *service.0.lock() = Some("second");
        assert_eq!(key_after(20).await, "second");
        *service.0.lock() = None;
        sleep(USE_FOR).await;
        assert!(renewal.get_credential().await.is_err(), "a token that may have expired is not used");
    }

    #[test]
    fn variables_that_fall_through_to_the_instance_are_named() {
        let judge = |names: &[&str]| {
            let variables = names.iter().map(|name| (format!("AWS_{name}"), "x".to_owned())).collect();
            let source = Source::of(&variables);
            (source, source.unused(&variables).count())
        };
        assert_eq!(judge(&["PROFILE"]), (Source::Instance, 1));
        assert_eq!(judge(&["PROFILE", "ACCESS_KEY_ID"]), (Source::Keys, 0));
        assert_eq!(
            judge(&["WEB_IDENTITY_TOKEN_FILE", "CONTAINER_CREDENTIALS_FULL_URI"]),
            (Source::Instance, 2)
        );
        assert_eq!(judge(&["WEB_IDENTITY_TOKEN_FILE", "ROLE_ARN"]), (Source::WebIdentity, 0));
        let pod = ["CONTAINER_CREDENTIALS_FULL_URI", "CONTAINER_AUTHORIZATION_TOKEN_FILE"];
        assert_eq!(judge(&pod), (Source::Container, 0));
    }
}
