//! Kafka's config providers (KIP-421): placeholders such as `${file:/run/secrets/kafka.properties:password}` in the
//! settings of the start. A placeholder of a declared provider never stays in a value, where it could be a password.

use super::{BadConfig, Config};
use ottla_core::config::list_items;
use std::path::Path;

/// The key that declares the providers.
pub(super) const KEY: &str = "config.providers";
/// How the keys of one provider begin.
pub(super) const PREFIX: &str = "config.providers.";
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";

fn declared(config: &Config) -> impl Iterator<Item = &str> {
    list_items(config.broker.get(KEY).map_or("", String::as_str))
}

/// The value with its placeholders replaced.
pub(super) fn resolve(config: &Config, value: &str) -> Result<String, String> {
    let mut resolved = String::new();
    let mut rest = value;
    while let Some((before, after)) = rest.split_once("${") {
        resolved.push_str(before);
        let placeholder =
            after.split_once('}').and_then(|(inner, after)| Some((inner.split_once(':')?, after)));
        match placeholder.filter(|((provider, _), _)| declared(config).any(|name| name == *provider)) {
            Some(((provider, place), after)) => {
                resolved.push_str(&look_up(config, provider, place)?);
                rest = after;
            }
            None => {
                resolved.push_str("${");
                rest = after;
            }
        }
    }
    Ok(resolved + rest)
}

/// `place` is `PATH:KEY`, or a key alone.
fn look_up(config: &Config, provider: &str, place: &str) -> Result<String, String> {
    let (path, key) = place.split_once(':').unwrap_or(("", place));
    let read = |path: &Path| std::fs::read(path).map_err(|error| format!("{}: {error}", path.display()));
    let class_key = format!("{PREFIX}{provider}.class");
    match config.providers.get(&class_key).and_then(|class| class.trim().strip_prefix(PACKAGE)) {
        Some("EnvVarConfigProvider") => {
            std::env::var(key).map_err(|_| format!("the environment variable {key} is not set"))
        }
        Some("FileConfigProvider") => ottla_text::read_properties(path, &read(path.as_ref())?)
            .map_err(|error| error.to_string())?
            .remove(key)
            .ok_or_else(|| format!("{path} has no key '{key}'")),
        Some("DirectoryConfigProvider") => {
            ottla_text::decode(key, &read(&Path::new(path).join(key))?).map_err(|error| error.to_string())
        }
        _ => Err(format!(
            "{class_key} must be EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider of {}",
            PACKAGE.trim_end_matches('.')
        )),
    }
}

/// Refuses a value that was set before its provider was declared.
pub(super) fn check_resolved(config: &Config) -> Result<(), BadConfig> {
    for provider in declared(config) {
        let start = format!("${{{provider}:");
        if let Some((name, _)) = config.broker.iter().find(|(_, value)| value.contains(&start)) {
            let why = format!(
                "'{name}' uses the provider '{provider}': set {KEY} in the same source or an earlier one"
            );
            return Err(BadConfig::new("broker configuration", why));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_placeholder_is_replaced_or_refused() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("secrets"), "password=hunter2\n").unwrap();
        let path = folder.path().display();
        let mut config = Config::default();
        config.set("test", "ssl.key.password", "${file:early}").unwrap();
        config.set("test", KEY, "file,dir,env,vault").unwrap();
        for (name, class) in [("file", "File"), ("dir", "Directory"), ("env", "EnvVar"), ("vault", "Vault")] {
            config
                .set("test", &format!("{PREFIX}{name}.class"), &format!("{PACKAGE}{class}ConfigProvider"))
                .unwrap();
        }
        let value = format!("${{a:b}} ${{ ${{file:{path}/secrets:password}} ${{dir:{path}:secrets}}");
        assert_eq!(resolve(&config, &value).unwrap(), "${a:b} ${ hunter2 password=hunter2\n");
        assert_eq!(resolve(&config, "${env:PATH}").ok(), std::env::var("PATH").ok());
        for missing in ["${env:NO_SUCH_VARIABLE}", "${vault:a:b}", &format!("${{file:{path}/secrets:user}}")]
        {
            assert!(resolve(&config, missing).is_err(), "{missing}");
        }
        assert!(config.settings().unwrap_err().to_string().contains("'ssl.key.password' uses the provider"));
    }
}
