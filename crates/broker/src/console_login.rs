//! Authentication and authorization for the web console and the HTTP APIs.

mod logins;
mod settings;
mod subject_rights;
mod tls;
mod user;

pub use logins::{Channel, ConsoleLogin, ConsoleLogins, Credentials, LoginRefusal};
pub use settings::ConsoleSettings;
pub use subject_rights::SubjectRight;
pub use tls::ConsoleTls;
pub use user::LocalUser;
