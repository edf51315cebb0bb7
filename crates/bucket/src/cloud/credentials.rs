//! Logs where the credentials come from, and renews them in the background.
//!
//! object_store renews a token inside the request that finds it near its end. All other requests wait,
//! and fail if the renewal fails. A slow token service would so outlast the lease of a leader.

use super::errors::ErrorText;
use object_store::CredentialProvider;
use ottla_sync::{Mutex, MutexGuard};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// After this time a request starts a renewal. While the token is good, object_store answers from its cache.
const RENEW_AFTER: Duration = Duration::from_secs(10);
/// How long a token is used after object_store has last returned it: less than the four minutes that a token
/// of Google had left. The others had five.
const USE_FOR: Duration = Duration::from_secs(225);
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(30);

type Provider<C> = Arc<dyn CredentialProvider<Credential = C>>;

pub(super) fn log_source(source: &str) {
    tracing::info!(source, "credentials for the bucket");
}

/// Warns of a variable that asks for another source than the one in use.
pub(super) fn log_unused(variable: &str, source: &str, advice: &str) {
    tracing::warn!("{variable} has no effect, and the credentials come from {source}: {advice}");
}

pub(super) fn log_expiration(expiration: &str) {
    tracing::warn!(
        expiration,
        "the credentials in the environment are temporary, and all writes will stop when they expire; \
         give a long-running broker a role or permanent keys"
    );
}

/// Answers with the last token, and renews it in a task of its own.
pub(super) struct BackgroundRenewal<C> {
    source: Provider<C>,
    last: Arc<Mutex<Option<Token<C>>>>,
}

struct Token<C> {
    credential: Arc<C>,
    received: Instant,
    next_renewal: Instant,
}

impl<C: Send + Sync + 'static> BackgroundRenewal<C> {
    pub(super) fn new(source: Provider<C>) -> BackgroundRenewal<C> {
        BackgroundRenewal { source, last: Arc::default() }
    }

    fn last(&self) -> MutexGuard<'_, Option<Token<C>>> {
        self.last.lock()
    }

    fn usable(&self) -> Option<Arc<C>> {
        let now = Instant::now();
        let mut last = self.last();
        let token = last.as_mut().filter(|token| now < token.received + USE_FOR)?;
        if now >= token.next_renewal {
            token.next_renewal = now + RENEW_AFTER;
            let renewal =
                BackgroundRenewal { source: Arc::clone(&self.source), last: Arc::clone(&self.last) };
            tokio::spawn(renewal.renew());
        }
        Some(Arc::clone(&token.credential))
    }

    async fn renew(self) {
        let error = match tokio::time::timeout(RENEWAL_TIMEOUT, self.fetch()).await {
            Ok(Ok(_)) => return,
            Ok(Err(error)) => ErrorText::of(&error).cause(),
            Err(_) => format!("no response within {RENEWAL_TIMEOUT:?}"),
        };
        tracing::warn!(
            error,
            "cannot renew the bucket credentials; the current ones will be used for a few more minutes"
        );
    }

    async fn fetch(&self) -> object_store::Result<Arc<C>> {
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
impl<C: Send + Sync + 'static> CredentialProvider for BackgroundRenewal<C> {
    type Credential = C;

    async fn get_credential(&self) -> object_store::Result<Arc<C>> {
        match self.usable() {
            Some(credential) => Ok(credential),
            None => self.fetch().await,
        }
    }
}

/// It shows no token.
impl<C> fmt::Debug for BackgroundRenewal<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BackgroundRenewal")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object_store::aws::AwsCredential;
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
}
