//! A listing that advances page by page, so that a failed page is the only one that is requested again.

use crate::bucket::{Object, Page};

/// The progress of a listing. [`crate::Client::advance`] requests its pages.
#[derive(Debug)]
pub struct PagedListing {
    pub(crate) folder: String,
    pub(crate) after: String,
    pub(crate) token: Option<String>,
    objects: Vec<Object>,
}

impl PagedListing {
    /// A listing of the objects below `folder` whose keys sort after `after`.
    pub fn new(folder: &str, after: &str) -> PagedListing {
        PagedListing { folder: folder.to_owned(), after: after.to_owned(), token: None, objects: Vec::new() }
    }

    /// After the last page, returns all objects, sorted by key (C-35).
    pub(crate) fn add(&mut self, page: Page) -> Option<Vec<Object>> {
        self.objects.extend(page.objects.into_iter().filter(|object| object.key > self.after));
        self.token = page.next;
        self.token.is_none().then(|| {
            self.objects.sort();
            std::mem::take(&mut self.objects)
        })
    }
}
