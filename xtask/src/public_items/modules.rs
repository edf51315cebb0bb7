//! The modules of the crates, and what a path in one of them refers to.

use super::read;
use ottla_wire_schema::{Glossary, Message, generate, parse};
use std::collections::BTreeMap;
use std::path::Path;
use syn::{Item, UseTree};

/// The public crates, and those whose items they export.
const CRATES: [&str; 6] = ["ottla", "wire", "client", "node", "tap", "broker"];
/// Glob imports may form a circle.
const MAX_DEPTH: usize = 12;

/// Where an item or module is defined: its crate, its modules, its name.
pub(super) type ItemPath = Vec<String>;

pub(super) fn crate_name(folder: &str) -> String {
    if folder == "ottla" { folder.to_owned() } else { format!("ottla_{folder}") }
}

/// One name of a `use`; `*` for a glob.
pub(super) struct Import {
    pub(super) name: String,
    pub(super) path: Vec<String>,
    pub(super) is_public: bool,
}

#[derive(Default)]
pub(super) struct Module {
    pub(super) items: Vec<Item>,
    pub(super) imports: Vec<Import>,
    /// The positions in `items` by name.
    definitions: BTreeMap<String, usize>,
}

#[derive(Default)]
pub(super) struct Modules {
    pub(super) by_path: BTreeMap<ItemPath, Module>,
    /// The source that the build script of the crate `wire` writes.
    messages: String,
}

impl Modules {
    pub(super) fn load(root: &Path) -> Result<Modules, String> {
        let mut modules = Modules { messages: generated_messages(root)?, ..Modules::default() };
        for folder in CRATES {
            let source = root.join(format!("crates/{folder}/src"));
            // An older checkout lacks some of them. A missing crate's items are reported as gone.
            if !source.exists() {
                continue;
            }
            modules.add(vec![crate_name(folder)], parse_items(&read(&source.join("lib.rs"))?)?, &source)?;
        }
        Ok(modules)
    }

    #[cfg(test)]
    pub(super) fn of_source(name: &str, source: &str) -> Modules {
        let mut modules = Modules::default();
        modules.add(vec![name.to_owned()], parse_items(source).unwrap(), Path::new("")).unwrap();
        modules
    }

    /// `folder` has the files of the module's children.
    fn add(&mut self, path: ItemPath, mut items: Vec<Item>, folder: &Path) -> Result<(), String> {
        if path == ["ottla_wire", "messages"] {
            items.extend(parse_items(&self.messages)?);
        }
        let mut module = Module::default();
        for (index, item) in items.iter_mut().enumerate() {
            match item {
                Item::Mod(child) if child.ident != "tests" => {
                    let name = child.ident.to_string();
                    let file = folder.join(format!("{name}.rs"));
                    let content = match child.content.take() {
                        Some((_, content)) => content,
                        // A private module with `#[path]`. If it defines an exported item, that item is missed.
                        None if !file.exists() => Vec::new(),
                        None => parse_items(&read(&file)?)?,
                    };
                    self.add([&path[..], std::slice::from_ref(&name)].concat(), content, &folder.join(name))?;
                }
                Item::Use(import) => flatten(&import.tree, &[], is_public(&import.vis), &mut module.imports),
                _ => {}
            }
            module.definitions.extend(definition(item).map(|(name, _)| (name.to_string(), index)));
        }
        self.by_path.insert(path, Module { items, ..module });
        Ok(())
    }

    pub(super) fn item(&self, path: &[String]) -> Option<&Item> {
        let (name, parent) = path.split_last()?;
        let module = self.by_path.get(parent)?;
        module.items.get(*module.definitions.get(name)?)
    }

    /// The definition of a path that is written in a module. None if it lies in another crate.
    pub(super) fn resolve(&self, module: &[String], path: &[String]) -> Option<ItemPath> {
        self.resolve_within(module, path, MAX_DEPTH)
    }

    fn resolve_within(&self, module: &[String], path: &[String], depth: usize) -> Option<ItemPath> {
        path.iter().try_fold(module.to_vec(), |scope, name| match name.as_str() {
            "self" => Some(scope),
            "crate" => Some(scope.get(..1)?.to_vec()),
            "super" => Some(scope.split_last()?.1.to_vec()),
            _ if self.by_path.contains_key(std::slice::from_ref(name)) => Some(vec![name.clone()]),
            _ => self.look_up(&scope, name, depth.checked_sub(1)?),
        })
    }

    fn look_up(&self, scope: &[String], name: &str, depth: usize) -> Option<ItemPath> {
        let module = self.by_path.get(scope)?;
        if module.definitions.contains_key(name) {
            return Some([scope, &[name.to_owned()]].concat());
        }
        if let Some(import) = module.imports.iter().find(|import| import.name == name) {
            return self.resolve_within(scope, &import.path, depth);
        }
        module.imports.iter().filter(|import| import.name == "*").find_map(|glob| {
            let source = self.resolve_within(scope, &glob.path, depth / 2)?;
            self.look_up(&source, name, depth.checked_sub(1)?)
        })
    }
}

pub(super) fn is_public(visibility: &syn::Visibility) -> bool {
    matches!(visibility, syn::Visibility::Public(_))
}

/// The name and the visibility of an item that has a name.
pub(super) fn definition(item: &Item) -> Option<(&syn::Ident, &syn::Visibility)> {
    Some(match item {
        Item::Const(item) => (&item.ident, &item.vis),
        Item::Enum(item) => (&item.ident, &item.vis),
        Item::Fn(item) => (&item.sig.ident, &item.vis),
        Item::Mod(item) => (&item.ident, &item.vis),
        Item::Static(item) => (&item.ident, &item.vis),
        Item::Struct(item) => (&item.ident, &item.vis),
        Item::Trait(item) => (&item.ident, &item.vis),
        Item::Type(item) => (&item.ident, &item.vis),
        _ => return None,
    })
}

fn flatten(tree: &UseTree, prefix: &[String], is_public: bool, imports: &mut Vec<Import>) {
    let below = |last: &syn::Ident| [prefix, &[last.to_string()]].concat();
    let (name, path) = match tree {
        UseTree::Path(path) => return flatten(&path.tree, &below(&path.ident), is_public, imports),
        UseTree::Group(group) => {
            return group.items.iter().for_each(|tree| flatten(tree, prefix, is_public, imports));
        }
        UseTree::Name(name) if name.ident == "self" => {
            (prefix.last().cloned().unwrap_or_default(), prefix.to_vec())
        }
        UseTree::Name(name) => (name.ident.to_string(), below(&name.ident)),
        UseTree::Rename(rename) => (rename.rename.to_string(), below(&rename.ident)),
        UseTree::Glob(_) => ("*".to_owned(), prefix.to_vec()),
    };
    imports.push(Import { name, path, is_public });
}

fn parse_items(source: &str) -> Result<Vec<Item>, String> {
    syn::parse_file(source).map(|file| file.items).map_err(|e| format!("a source does not parse: {e}"))
}

fn generated_messages(root: &Path) -> Result<String, String> {
    let mut messages = Vec::new();
    for entry in root.join("schemas").read_dir().map_err(|e| format!("schemas: {e}"))? {
        let path = entry.map_err(|e| format!("schemas: {e}"))?.path();
        if path.extension().is_some_and(|ending| ending == "json") {
            let schema = parse(&read(&path)?).map_err(|e| format!("{}: {e}", path.display()))?;
            messages.push(Message::resolve(&schema));
        }
    }
    Ok(generate::generate(&messages, &Glossary::default()).messages)
}
