//! What all pages have in common, at a broker and in the static reference: title, navigation, styles and scripts.

use crate::user::{Admission, User};

pub(crate) const STYLE: &str = include_str!("../assets/style.css");
/// The style of frames: the grid of bytes and the tree.
pub(crate) const SITE_STYLE: &str = include_str!("../assets/site.css");
/// The script that highlights the bytes of a tree row and the row of a byte.
pub(crate) const SITE_SCRIPT: &str = include_str!("../assets/site.js");

/// The files that pages load: name and content.
pub(crate) const ASSETS: &[(&str, &str)] = &[
    ("style.css", STYLE),
    ("site.css", SITE_STYLE),
    ("site.js", SITE_SCRIPT),
    ("console.js", include_str!("../assets/console.js")),
    ("icon.svg", include_str!("../assets/icon.svg")),
];

/// In minutes.
pub(crate) const CHART_RANGES: [u16; 3] = [5, 15, 60];

/// A heading of the navigation with its entries: name and path.
type NavSection = (&'static str, &'static [(&'static str, &'static str)]);

const BROKER_NAVIGATION: &[NavSection] = &[
    (
        "Broker",
        &[
            ("Overview", "/"),
            ("Topics", "/topics"),
            ("Schemas", "/schemas"),
            ("Groups", "/groups"),
            ("Transactions", "/transactions"),
            ("Outboxes", "/outboxes"),
            ("Findings", "/findings"),
            ("Configuration", "/config"),
        ],
    ),
    (
        "Administration",
        &[
            ("Users", "/users"),
            ("ACLs", "/acls"),
            ("Quotas", "/quotas"),
            ("Connections", "/connections"),
            ("Client metrics", "/clients"),
            ("Nodes", "/nodes"),
            ("History", "/history"),
            ("Log levels", "/log-levels"),
        ],
    ),
    (
        "Protocol",
        &[
            ("Frames", "/frames"),
            ("Decode", "/decode"),
            ("APIs", "/reference/index.html"),
            ("Error codes", "/reference/errors.html"),
        ],
    ),
];
const FOLDER_NAVIGATION: &[NavSection] = &[(
    "Reference",
    &[("APIs", "index.html"), ("Error codes", "errors.html"), ("Configuration", "configs.html")],
)];

/// Where a page is served from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Broker,
    /// The static reference. Its links are relative.
    Folder,
    /// A file that contains style and script, and has no navigation.
    SingleFile,
}

/// The layout of a page: what `layout.html` shows around the content.
#[derive(Clone, Debug)]
pub(crate) struct Layout {
    /// Title of the page, and its heading.
    pub(crate) title: String,
    /// The navigation entry that the page belongs to.
    pub(crate) section: &'static str,
    pub(crate) place: Place,
    /// The path from the page to the assets, and from a reference page to the top of the reference.
    pub(crate) root: &'static str,
    /// The address of the page's JSON.
    pub(crate) json: Option<String>,
    /// Whether the page offers to refresh itself.
    pub(crate) refresh: bool,
    pub(crate) chart_minutes: u16,
    /// The query of the same page, to which the minutes of another time range are appended.
    pub(crate) chart_query: String,
    /// Why the page offers no changes.
    pub(crate) read_only: Option<&'static str>,
    /// The id of the node, if it is a replica.
    pub(crate) replica: Option<i32>,
    /// None outside of a broker's routes.
    pub(crate) user: Option<User>,
}

impl Layout {
    /// A page of the broker without JSON and without refreshing.
    pub(crate) fn bare(title: impl Into<String>) -> Layout {
        Layout {
            title: title.into(),
            section: "",
            place: Place::Broker,
            root: "/",
            json: None,
            refresh: false,
            chart_minutes: 0,
            chart_query: String::new(),
            read_only: None,
            replica: None,
            user: User::current(),
        }
    }

    pub(crate) fn navigation(&self) -> &'static [NavSection] {
        if self.user.as_ref().is_some_and(|user| user.admission == Admission::NeedsLogin) {
            return &[];
        }
        if self.place == Place::Broker { BROKER_NAVIGATION } else { FOLDER_NAVIGATION }
    }

    /// Whether the user may open one of these entries of the navigation.
    pub(crate) fn may_open_any(&self, entries: &[(&str, &str)]) -> bool {
        entries.iter().any(|(_, path)| self.may_open(path, ""))
    }

    pub(crate) fn is_inline(&self) -> bool {
        self.place == Place::SingleFile
    }

    pub(crate) fn is_current(&self, entry: &str) -> bool {
        self.section == entry
    }

    pub(crate) fn is_writable(&self) -> bool {
        self.read_only.is_none()
    }

    /// Whether the user may open the route with this path, for the resource with this name.
    pub(crate) fn may_open(&self, path: &str, name: &str) -> bool {
        self.user.as_ref().is_none_or(|user| user.may_open(path, name))
    }

    /// The same, for a route that leads to a change.
    pub(crate) fn may_change(&self, path: &str, name: &str) -> bool {
        self.is_writable() && self.may_open(path, name)
    }
}

/// The content type of an asset or a page, by its name.
pub(crate) fn content_type(name: &str) -> &'static str {
    match name.rsplit_once('.') {
        Some((_, "css")) => "text/css; charset=utf-8",
        Some((_, "js")) => "text/javascript; charset=utf-8",
        Some((_, "svg")) => "image/svg+xml",
        _ => "text/html; charset=utf-8",
    }
}
