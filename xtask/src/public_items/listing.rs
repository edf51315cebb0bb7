//! A line for each item that a user of a crate can name, under each of its public paths.

use super::modules::{ItemPath, Modules, definition, is_public};
use super::signature::{function, text};
use proc_macro2::TokenTree;
use std::collections::{BTreeMap, BTreeSet};
use syn::{ImplItem, Item, TraitItem};

struct Listing<'a> {
    modules: &'a Modules,
    /// What the `impl` blocks add to each type, as the ends of lines.
    members: BTreeMap<ItemPath, Vec<String>>,
    lines: BTreeSet<String>,
}

pub(super) fn list(modules: &Modules, crates: &[String]) -> BTreeSet<String> {
    let mut listing = Listing { modules, members: members(modules), lines: BTreeSet::new() };
    for name in crates {
        listing.add_module(name, std::slice::from_ref(name));
    }
    listing.lines
}

impl Listing<'_> {
    fn add_module(&mut self, public_path: &str, path: &[String]) {
        let modules = self.modules;
        let Some(module) = modules.by_path.get(path) else { return };
        for (name, _) in module.items.iter().filter_map(definition).filter(|(_, visible)| is_public(visible))
        {
            self.add_item(format!("{public_path}::{name}"), &[path, &[name.to_string()]].concat());
        }
        for import in module.imports.iter().filter(|import| import.is_public) {
            let target = modules.resolve(path, &import.path).unwrap_or_default();
            match import.name.as_str() {
                "*" => self.add_module(public_path, &target),
                name => self.add_item(format!("{public_path}::{name}"), &target),
            }
        }
    }

    fn add_item(&mut self, public_path: String, path: &[String]) {
        self.add_module(&public_path, path);
        let own = self.modules.item(path).map(parts).unwrap_or_default();
        let ends = own.iter().chain(self.members.get(path).into_iter().flatten());
        self.lines.extend(ends.map(|end| format!("{public_path}{end}")));
        self.lines.insert(public_path);
    }
}

/// What the definition of an item promises, as the ends of lines.
fn parts(item: &Item) -> Vec<String> {
    match item {
        Item::Const(item) => vec![format!(" {}", text(&item.ty))],
        Item::Static(item) => vec![format!(" {}", text(&item.ty))],
        Item::Type(item) => vec![format!(" = {}", text(&item.ty))],
        Item::Fn(item) => vec![format!(" {}", function(&item.sig))],
        Item::Struct(item) => {
            let are_all_public = item.fields.iter().all(|field| is_public(&field.vis));
            let all = exhaustive(&item.attrs, field_names(&item.fields)).filter(|_| are_all_public);
            [fields(&item.fields, false), derives(&item.attrs), Vec::from_iter(all)].concat()
        }
        Item::Enum(item) => {
            let variants = item.variants.iter().flat_map(|variant| {
                let ends = fields(&variant.fields, true).into_iter().chain([String::new()]);
                let has_fields = !variant.fields.is_empty();
                let all = exhaustive(&variant.attrs, field_names(&variant.fields)).filter(|_| has_fields);
                ends.chain(all).map(|end| format!("::{}{end}", variant.ident))
            });
            let names = item.variants.iter().map(|variant| variant.ident.to_string());
            variants.chain(derives(&item.attrs)).chain(exhaustive(&item.attrs, names)).collect()
        }
        Item::Trait(item) => item.items.iter().filter_map(trait_member).collect(),
        _ => Vec::new(),
    }
}

/// The line that lists all fields or variants of a type. A caller may name them all, so adding one breaks that caller,
/// and also makes this line vanish.
fn exhaustive(attributes: &[syn::Attribute], names: impl Iterator<Item = String>) -> Option<String> {
    let may_grow = attributes.iter().any(|attribute| attribute.path().is_ident("non_exhaustive"));
    let names = Vec::from_iter(names.collect::<BTreeSet<_>>());
    (!may_grow).then(|| format!(" has exactly {{{}}}", names.join(",")))
}

fn field_names(fields: &syn::Fields) -> impl Iterator<Item = String> {
    fields.iter().enumerate().map(|(index, field)| field_name(index, field))
}

fn field_name(index: usize, field: &syn::Field) -> String {
    field.ident.as_ref().map_or_else(|| index.to_string(), ToString::to_string)
}

fn trait_member(member: &TraitItem) -> Option<String> {
    match member {
        TraitItem::Const(constant) => Some(format!("::{} {}", constant.ident, text(&constant.ty))),
        TraitItem::Fn(method) => Some(format!("::{} {}", method.sig.ident, function(&method.sig))),
        TraitItem::Type(alias) => Some(format!("::{}", alias.ident)),
        _ => None,
    }
}

fn fields(fields: &syn::Fields, are_all_public: bool) -> Vec<String> {
    let public = fields.iter().enumerate().filter(|(_, field)| are_all_public || is_public(&field.vis));
    public.map(|(index, field)| format!(".{} {}", field_name(index, field), text(&field.ty))).collect()
}

fn derives(attributes: &[syn::Attribute]) -> Vec<String> {
    let lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    let lists = lists.filter(|list| list.path.is_ident("derive")).map(|list| list.tokens.to_string());
    let mut ends = Vec::new();
    for list in lists {
        let names = list.split(',').filter_map(|path| path.rsplit([':', ' ']).find(|word| !word.is_empty()));
        ends.extend(names.map(|name| format!(" impl {name}")));
    }
    ends
}

fn members(modules: &Modules) -> BTreeMap<ItemPath, Vec<String>> {
    let mut members: BTreeMap<ItemPath, Vec<String>> = BTreeMap::new();
    for (path, module) in &modules.by_path {
        for item in &module.items {
            let (owner, ends) = match item {
                Item::Impl(block) => {
                    let syn::Type::Path(owner) = &*block.self_ty else { continue };
                    (
                        owner.path.segments.iter().map(|part| part.ident.to_string()).collect(),
                        block_members(block),
                    )
                }
                Item::Macro(call) if call.mac.path.is_ident("errors") => {
                    (vec!["ErrorCode".to_owned()], error_codes(&call.mac))
                }
                _ => continue,
            };
            if let Some(owner) = modules.resolve(path, &owner) {
                members.entry(owner).or_default().extend(ends);
            }
        }
    }
    members
}

fn block_members(block: &syn::ItemImpl) -> Vec<String> {
    if let Some((name, _)) = &block.trait_ {
        return vec![format!(" impl {}", text(name))];
    }
    let member = |member: &ImplItem| match member {
        ImplItem::Const(constant) if is_public(&constant.vis) => {
            Some(format!("::{} {}", constant.ident, text(&constant.ty)))
        }
        ImplItem::Fn(method) if is_public(&method.vis) => {
            Some(format!("::{} {}", method.sig.ident, function(&method.sig)))
        }
        _ => None,
    };
    block.items.iter().filter_map(member).collect()
}

/// The constants that the table of error codes declares.
fn error_codes(table: &syn::Macro) -> Vec<String> {
    let names = table.tokens.clone().into_iter().filter_map(|token| match token {
        TokenTree::Ident(name) if name != "true" && name != "false" => Some(format!("::{name} ErrorCode")),
        _ => None,
    });
    names.collect()
}
