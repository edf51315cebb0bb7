//! The protocol reference: a page for each API and version, the error codes, and the paste box. `ottla site` writes it
//! to a folder; the broker serves it at `/reference/`.
//!
//! Every link is relative, so the same pages work from a folder, from any web server, and at the broker.

pub(crate) mod decode;
pub(crate) mod frame_view;
mod pages;
pub(crate) mod serve;

use crate::layout::{ASSETS, Layout, Place};
use askama::Template;
use ottla_microscope::page::{Page, highest_version};
use ottla_microscope::schemas::Schemas;
use ottla_wire::tables::MessageKind;
use ottla_wire::{ApiInfo, Versions};

/// The reference of a set of schemas. Its files are rendered one by one.
#[derive(Clone, Debug)]
pub struct Site {
    schemas: Schemas,
    served: fn(ottla_wire::ApiKey) -> Option<Versions>,
    place: Place,
}

/// A page cannot be rendered, which is a bug.
pub type RenderError = askama::Error;

impl Site {
    /// The reference of these schemas. `served` gives the versions of an API that the broker serves.
    pub fn new(schemas: Schemas, served: fn(ottla_wire::ApiKey) -> Option<Versions>) -> Site {
        Site { schemas, served, place: Place::Folder }
    }

    fn layout(&self, title: impl Into<String>, section: &'static str, root: &'static str) -> Layout {
        Layout { section, root, place: self.place, ..Layout::bare(title) }
    }

    /// The paths of all files, relative to the top.
    pub fn files(&self) -> Vec<String> {
        let fixed = ["index.html", "errors.html", "configs.html"]
            .into_iter()
            .chain(ASSETS.iter().map(|(name, _)| *name));
        let apis =
            self.schemas.tables().apis().iter().filter(|api| !versions(api).is_empty()).flat_map(|api| {
                let pages = versions(api)
                    .into_iter()
                    .map(move |version| format!("apis/{}/v{version}.html", api.name));
                std::iter::once(format!("apis/{}/index.html", api.name)).chain(pages)
            });
        let messages = self.messages().map(|table| format!("messages/{}.html", table.name));
        fixed.map(str::to_owned).chain(apis).chain(messages).collect()
    }

    /// The content of one of [`Site::files`]; `None` for any other name.
    ///
    /// # Errors
    /// The page cannot be rendered, which is a bug.
    pub fn file(&self, name: &str) -> Result<Option<String>, RenderError> {
        if let Some((_, content)) = ASSETS.iter().find(|(asset, _)| *asset == name) {
            return Ok(Some((*content).to_owned()));
        }
        match name {
            "index.html" => return self.index().map(Some),
            "errors.html" => return pages::ErrorsPage::new(self).render().map(Some),
            "configs.html" => return pages::ConfigsPage::new(self).render().map(Some),
            _ => {}
        }
        let Some(name) = name.strip_suffix(".html") else { return Ok(None) };
        if let Some(name) = name.strip_prefix("messages/") {
            let table = self.messages().find(|table| table.name == name);
            return table.map(|table| pages::MessagePage::new(self, table).render()).transpose();
        }
        let Some((api, version)) = name.strip_prefix("apis/").and_then(|name| name.split_once('/')) else {
            return Ok(None);
        };
        let Some(api) = self.schemas.tables().api_named(api) else { return Ok(None) };
        let version = match version {
            "index" => highest_version(api, None),
            version => version.strip_prefix('v').and_then(|version| version.parse().ok()),
        };
        let page = version.and_then(|version| Page::new(&self.schemas, api, version));
        page.map(|page| pages::ApiPage::new(self, &page, false).render()).transpose()
    }

    /// A page as a single file that contains style and script.
    ///
    /// # Errors
    /// The page cannot be rendered, which is a bug.
    pub fn single_file(&self, page: &Page) -> Result<String, RenderError> {
        pages::ApiPage::new(self, page, true).render()
    }

    fn index(&self) -> Result<String, RenderError> {
        pages::IndexPage::new(self).render()
    }

    /// The messages that are neither requests nor responses.
    fn messages(&self) -> impl Iterator<Item = &'static ottla_wire::tables::MessageTable> {
        let tables = self.schemas.tables().messages().iter().copied();
        tables.filter(|table| !matches!(table.kind, MessageKind::Request | MessageKind::Response))
    }
}

/// The versions that the request or the response of an API has, ascending.
fn versions(api: &ApiInfo) -> Vec<i16> {
    let mut all: Vec<i16> = api.request_versions.iter().chain(api.response_versions.iter()).collect();
    all.sort_unstable();
    all.dedup();
    all
}
