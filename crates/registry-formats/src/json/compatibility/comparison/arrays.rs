//! The rules for arrays.

use super::{Comparison, Path};
use crate::json::compatibility::members::{OtherItems, WriterItems, allow_nothing};
use crate::json::compatibility::scalars::{Difference, ITEMS, compare_counts};
use crate::json::compatibility::subschema::Subschema;
use crate::json::compatibility::writer::Writer;
use crate::json::graph::{ANYTHING, Count};

impl<'a> Comparison<'a> {
    pub(super) fn compare_arrays(&mut self, reader: Subschema<'a>, writer: &Writer<'a>, path: Path) {
        let node = reader.node();
        let items = WriterItems::new(writer, self.budget);
        let count = items.count();
        self.report(path, compare_counts(node.assertions.item_count, count, &ITEMS));
        if node.assertions.unique_items && count.max > 1 && !writer.assertions().any(|own| own.unique_items) {
            let message =
                "the reader has uniqueItems, but the writer can repeat an element; remove it from the reader";
            self.report(path, [Difference::new("UNIQUE_ITEMS_ADDED", "uniqueItems", message)]);
        }
        let others = OtherItems::of(reader, || Some(self.certain_evaluators(reader, writer)));
        let writer_tuple = items.tuple_length();
        let tuple =
            writer_tuple.max(node.prefix_items.len()).max(others.as_ref().map_or(0, |other| other.start));
        // The position after all tuples stands for the remaining elements.
        for index in (0..=tuple).take_while(|index| (*index as u64) < count.max) {
            if !self.continues() || !self.budget.pay(1 + writer.parts.len()) {
                return;
            }
            let element =
                Element { index, schemas: items.schemas_for(index), is_in_tuple: index < writer_tuple };
            if let Some(id) = node.prefix_items.get(index) {
                self.compare_tuple_element(reader.at(*id), element, path);
            } else if let Some(other) = others.as_ref().filter(|other| other.start <= index) {
                self.compare_other_element(other, element, path);
            }
        }
        if let Some(id) = node.contains {
            self.compare_contains(reader.at(id), node.assertions.contains_count, writer, path);
        }
    }

    fn compare_tuple_element(&mut self, reader: Subschema<'a>, element: Element<'a>, path: Path) {
        let keyword = format!("items/{}", element.index);
        if element.is_in_tuple || !element.is_open() {
            let path = self.below(path, keyword);
            self.add_goal(reader, element.schemas, path);
        } else if self.member_trial(reader, element.schemas).is_some() {
            let message = format!(
                "the reader restricts the element at position {}, where the writer can write any value; remove it \
                 from the reader's tuple",
                element.index
            );
            self.report(path, [Difference::new("ITEM_ADDED_TO_OPEN_CONTENT_MODEL", keyword, message)]);
        }
    }

    fn compare_other_element(&mut self, reader: &OtherItems<'a>, element: Element<'a>, path: Path) {
        if !allow_nothing(&[reader.schema]) {
            let path = self.below(path, reader.keyword.to_owned());
            self.add_goal(reader.schema, element.schemas, path);
        } else if !allow_nothing(&element.schemas) {
            let kind = if element.is_in_tuple {
                "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL"
            } else {
                "ADDITIONAL_ITEMS_REMOVED"
            };
            let message = format!(
                "the writer can write an element at position {}, but the reader allows none there; make the \
                 reader accept it",
                element.index
            );
            self.report(path, [Difference::new(kind, reader.keyword, message)]);
        }
    }

    fn compare_contains(&mut self, reader: Subschema<'a>, count: Count, writer: &Writer<'a>, path: Path) {
        let mut has_enough = count.min == 0;
        let mut has_few_enough = writer.count(|assertions| assertions.item_count).max <= count.max;
        let mut kind = "CONTAINS_ADDED";
        for part in &writer.parts {
            let Some(own) = part.node().contains.map(|id| part.at(id)) else { continue };
            let own_count = part.node().assertions.contains_count;
            kind = "CONTAINS_NARROWED";
            has_enough =
                has_enough || (own_count.min >= count.min && self.member_trial(reader, vec![own]).is_none());
            has_few_enough = has_few_enough
                || (own_count.max <= count.max && self.member_trial(own, vec![reader]).is_none());
        }
        if !has_enough || !has_few_enough {
            let message = "the reader's contains, minContains or maxContains requires elements that the \
                writer does not guarantee; remove these keywords from the reader, or use the writer's";
            self.report(path, [Difference::new(kind, "contains", message)]);
        }
    }
}

/// A position in an array of the writer.
struct Element<'a> {
    index: usize,
    schemas: Vec<Subschema<'a>>,
    is_in_tuple: bool,
}

impl Element<'_> {
    fn is_open(&self) -> bool {
        self.schemas.iter().all(|schema| schema.id == ANYTHING)
    }
}
