//! The script of requests, whose header describes its format, and the form in which responses are compared.

use crate::files;
use crate::rest::{Endpoint, Response};
use serde_json::{Value, json};
use std::path::Path;

pub(super) struct Script {
    requests: Vec<Request>,
}

struct Request {
    name: String,
    method: String,
    path: String,
    body: String,
}

/// The ids and GUIDs that one registry has given, each with the name of the request that first returned it.
#[derive(Default)]
struct Identifiers(Vec<(String, Value)>);

impl Script {
    pub(super) fn parse(text: &str) -> Result<Script, String> {
        let mut schemas: Vec<(&str, String)> = Vec::new();
        let mut requests: Vec<Request> = Vec::new();
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            match line.splitn(4, ' ').collect::<Vec<_>>()[..] {
                [name, "=", ..] => schemas.push((name, json!(line[name.len() + 3..]).to_string())),
                [name, ..] if requests.iter().any(|request| request.name == name) => {
                    return Err(format!("two requests are named {name}"));
                }
                [name, method, path, ref body @ ..] => {
                    let insert = |body: String, (name, text): &(&str, String)| {
                        body.replace(&format!("<{name}>"), text)
                    };
                    let body = schemas.iter().fold(body.concat(), insert);
                    requests.push(Request {
                        name: name.into(),
                        method: method.into(),
                        path: path.into(),
                        body,
                    });
                }
                _ => return Err(format!("neither a schema nor a request: {line}")),
            }
        }
        Ok(Script { requests })
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.requests.iter().map(|request| request.name.as_str())
    }

    /// Returns the responses for the comparison, and writes them unchanged to `responses.txt` in the folder.
    pub(super) fn play(&self, endpoint: &Endpoint, folder: &Path) -> Result<Vec<Value>, String> {
        let mut identifiers = Identifiers::default();
        let mut transcript = String::new();
        let mut responses = Vec::new();
        for request in &self.requests {
            let path = identifiers.insert_into(&request.path);
            let response = endpoint.send(&request.method, &path, &request.body)?;
            let Request { name, method, .. } = request;
            transcript += &format!("{name} {method} {path} {} {}\n", response.status, response.body);
            responses.push(identifiers.normalize(request, response));
        }
        files::write(&folder.join("responses.txt"), transcript)?;
        Ok(responses)
    }
}

impl Identifiers {
    fn insert_into(&self, path: &str) -> String {
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let path =
            self.0.iter().fold(path.to_owned(), |path, (name, value)| path.replace(name, &text(value)));
        // The registry has not returned the value that the path names.
        path.replace('<', "%3C").replace('>', "%3E")
    }

    /// Replaces what may differ between correct registries: the numbers of ids, GUIDs, and the wording of messages.
    fn normalize(&mut self, request: &Request, response: Response) -> Value {
        let Response { status, content_type, mut body } = response;
        let code = body.get("error_code").map_or(String::new(), |code| format!(" {code}"));
        match &mut body {
            Value::Array(ids) if request.path.ends_with("/referencedby") => {
                ids.iter_mut().for_each(|id| self.replace(id, &request.name, "id"));
            }
            body => self.replace_fields(body, &request.name),
        }
        json!({"outcome": format!("{status}{code}"), "content-type": content_type, "body": body})
    }

    fn replace_fields(&mut self, value: &mut Value, request: &str) {
        match value {
            Value::Array(items) => items.iter_mut().for_each(|item| self.replace_fields(item, request)),
            Value::Object(fields) => {
                for (key, field) in fields {
                    match (key.as_str(), &*field) {
                        ("id" | "maxId", _) => self.replace(field, request, "id"),
                        ("guid", _) => self.replace(field, request, "guid"),
                        ("message", Value::String(text)) if !text.is_empty() => *field = json!("TEXT"),
                        ("messages", Value::Array(texts)) if !texts.is_empty() => *field = json!("TEXTS"),
                        _ => {}
                    }
                }
            }
            _ => {}
        }
    }

    fn replace(&mut self, value: &mut Value, request: &str, kind: &str) {
        let known = self.0.iter().find(|(_, known)| known == value).map(|(name, _)| name.clone());
        let name = known.unwrap_or_else(|| {
            let name = format!("<{kind}:{request}>");
            self.0.push((name.clone(), value.clone()));
            name
        });
        *value = json!(name);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schemas_become_strings_in_bodies() {
        let script =
            Script::parse("# comment\nS = {\"type\": \"int\"}\n\na POST /x {\"schema\": <S>}\nb GET /y")
                .unwrap();
        assert_eq!(script.requests[0].body, r#"{"schema": "{\"type\": \"int\"}"}"#);
        assert_eq!(script.names().collect::<Vec<_>>(), ["a", "b"]);
        assert!(Script::parse("a GET /x\na GET /y").is_err());
    }

    #[test]
    fn an_id_keeps_the_name_of_its_first_request() {
        let script = Script::parse("a POST /x\nb POST /x\nc POST /x").unwrap();
        let mut identifiers = Identifiers::default();
        let mut names = Vec::new();
        for (request, id) in script.requests.iter().zip([7, 7, 8]) {
            let response = Response { status: 200, content_type: String::new(), body: json!({"id": id}) };
            names.push(identifiers.normalize(request, response)["body"]["id"].clone());
        }
        assert_eq!(names, ["<id:a>", "<id:a>", "<id:c>"]);
        assert_eq!(identifiers.insert_into("/schemas/ids/<id:c>/versions"), "/schemas/ids/8/versions");
    }
}
