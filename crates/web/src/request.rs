//! The request of a page: its user, and its parameters.

use crate::App;
use crate::decoder::RecordDecoder;
use crate::error::HttpError;
use crate::layout::{CHART_RANGES, Layout};
use crate::user::{Admission, Right, User};
use axum::extract::{FromRequestParts, RawPathParams};
use axum::http::StatusCode;
use axum::http::request::Parts;
use std::str::FromStr;
use std::sync::Arc;

/// The path prefix under which every page is available as JSON.
pub(crate) const JSON: &str = "/api/v1";

/// A request of a page: its user, and its path parameters and query, decoded.
pub(crate) struct PageRequest {
    pub(crate) app: Arc<App>,
    pub(crate) user: User,
    /// The path without the [`JSON`] prefix.
    pub(crate) path: String,
    pub(crate) query: String,
    params: Vec<(String, String)>,
    pairs: Vec<(String, String)>,
}

impl PageRequest {
    /// A path parameter, decoded; empty if the route has no parameter of that name.
    pub(crate) fn path_param(&self, name: &str) -> &str {
        find(&self.params, name).unwrap_or_default()
    }

    /// A parameter of the path, else of the query; empty if it is absent.
    pub(crate) fn param(&self, name: &str) -> &str {
        find(&self.params, name).or_else(|| self.query_param(name)).unwrap_or_default()
    }

    /// A query parameter.
    pub(crate) fn query_param(&self, name: &str) -> Option<&str> {
        find(&self.pairs, name)
    }

    /// A query parameter; empty if it is absent.
    pub(crate) fn text(&self, name: &str) -> String {
        self.query_param(name).unwrap_or_default().to_owned()
    }

    /// All values of a query parameter.
    pub(crate) fn query_params(&self, name: &str) -> impl Iterator<Item = &str> {
        self.pairs.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// The query string, including the leading `?`, with one parameter replaced.
    pub(crate) fn query_with(&self, name: &str, value: &str) -> String {
        let others = self.pairs.iter().filter(|(key, _)| key != name);
        let mut query = form_urlencoded::Serializer::for_suffix("?".to_owned(), 1);
        query.extend_pairs(others).append_pair(name, value).finish()
    }

    /// A query parameter that is a number; none if it is absent or empty.
    ///
    /// # Errors
    /// The text is not a number of the type.
    pub(crate) fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>, HttpError> {
        let given = self.query_param(name).map(str::trim).filter(|text| !text.is_empty());
        given
            .map(|text| {
                text.parse().map_err(|_| {
                    HttpError::bad_request(format!("{name} is not a number in the valid range: {text:?}"))
                })
            })
            .transpose()
    }

    /// Rejects the request unless the user has `right` on the named resource. The decision is audited.
    ///
    /// # Errors
    /// 403, with the operation that the user lacks. It does not tell whether the resource exists.
    pub(crate) fn require(&self, right: Right, name: &str) -> Result<(), HttpError> {
        let user = &self.user;
        let (operations, resource) = user.needs(&right, name);
        let is_allowed = |operation| match user.admission {
            Admission::LoggedIn => user.local.allows(operation, resource),
            _ => user.may(operation, resource),
        };
        let Some(operation) = operations.iter().find(|operation| !is_allowed(**operation)) else {
            return Ok(());
        };
        if user.admission == Admission::AnonymousReader {
            self.check_writable()?;
        }
        let principal = user.local.principal();
        let why =
            format!("{principal} does not have {operation} permission on {resource}; an ACL can grant it");
        Err(HttpError::new(StatusCode::FORBIDDEN, why))
    }

    /// Refuses a change, or a page that leads to one, while the pages are read-only.
    pub(crate) fn check_writable(&self) -> Result<(), HttpError> {
        let Some(why) = self.read_only() else { return Ok(()) };
        let why = format!("the console is read-only because {why}; use the ottla command or a Kafka client");
        Err(HttpError::new(StatusCode::FORBIDDEN, why))
    }

    /// Why the user cannot change anything, whatever the ACLs allow.
    fn read_only(&self) -> Option<&'static str> {
        let is_admitted = matches!(self.user.admission, Admission::Unsecured | Admission::LoggedIn);
        let anonymous = "the broker has TLS, SASL or an authorizer, and you have not logged in";
        self.app.read_only.or((!is_admitted).then_some(anonymous))
    }

    /// Decodes records of a topic with the schemas that the user may read.
    pub(crate) fn decoder(&self, topic: &str) -> RecordDecoder {
        RecordDecoder::new(self.app.registry(), self.user.clone(), topic.to_owned())
    }

    /// The time range of the page's charts.
    pub(crate) fn chart_minutes(&self) -> u16 {
        let [.., longest] = CHART_RANGES;
        self.number("minutes").ok().flatten().unwrap_or(longest)
    }

    /// The layout of a page with this title. `section` is the navigation entry that the page belongs to.
    pub(crate) fn layout(&self, title: impl Into<String>, section: &'static str) -> Layout {
        let query = if self.query.is_empty() { String::new() } else { format!("?{}", self.query) };
        Layout {
            section,
            json: Some(format!("{JSON}{}{query}", self.path)),
            refresh: true,
            chart_minutes: self.chart_minutes(),
            chart_query: self.query_with("minutes", ""),
            read_only: self.read_only(),
            replica: self.app.broker.is_replica().then(|| self.app.broker.node_id()),
            ..Layout::bare(title)
        }
    }
}

fn find<'a>(pairs: &'a [(String, String)], name: &str) -> Option<&'a str> {
    pairs.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
}

impl FromRequestParts<Arc<App>> for PageRequest {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, app: &Arc<App>) -> Result<PageRequest, HttpError> {
        let params = RawPathParams::from_request_parts(parts, app).await;
        let params = params.map_err(|_| HttpError::bad_request("the decoded path is not valid UTF-8"))?;
        let no_user = || HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, "the route has no user");
        let user = parts.extensions.get::<User>().ok_or_else(no_user)?.clone();
        let query = parts.uri.query().unwrap_or_default();
        let path = parts.uri.path();
        Ok(PageRequest {
            app: Arc::clone(app),
            user,
            path: path.strip_prefix(JSON).unwrap_or(path).to_owned(),
            query: query.to_owned(),
            params: params.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
            pairs: form_urlencoded::parse(query.as_bytes()).into_owned().collect(),
        })
    }
}
