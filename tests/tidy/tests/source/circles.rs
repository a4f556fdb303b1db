//! Up to three files of one folder may import each other. Otherwise imports have no circles, so a crate can be read bottom-up.
//!
//! In `node`, whole modules have no circles either: if any file of a product uses another product, no file of that one uses the first.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use plimsoll_tidy::{root, tracked};

/// A file, by the names of its modules below the crate.
type Module = Vec<String>;

/// The most files that may import each other.
const CIRCLE_FILES_MAX: usize = 3;

/// Modules that only tests compile.
const TEST_MODULES: [&str; 4] = ["tests", "laws", "conformance", "fake_node"];

/// The files of each crate, without its tests.
fn crates() -> BTreeMap<String, BTreeMap<Module, String>> {
    let mut crates: BTreeMap<String, BTreeMap<Module, String>> = BTreeMap::new();
    for path in tracked(&["rs"]) {
        let Some((name, file)) = path.split_once("/src/") else { continue };
        let module = module_of(file);
        if !module.iter().any(|name| TEST_MODULES.contains(&name.as_str())) {
            crates.entry(name.to_owned()).or_default().insert(module, fs::read_to_string(root().join(&path)).unwrap());
        }
    }
    crates
}

#[test]
fn the_modules_of_the_node_have_no_circle() {
    for name in ["crates/node", "crates/store/server", "crates/ledger/server"] {
        let found = circles(&module_imports(&crates()[name]));
        assert!(found.is_empty(), "these modules of {name} use each other: {found:?}");
    }
}

/// The compiler keeps the other products out: they are in crates above it.
#[test]
fn the_kernel_does_not_use_the_routes_of_the_projection_store() {
    for (module, used) in module_imports(&crates()["crates/store/server"]) {
        assert!(module == "projections" || !used.contains("projections"), "{module} uses projections");
    }
}

#[test]
fn the_modules_that_products_share_use_no_product() {
    for (name, module) in [("crates/ledger/server", "ledger"), ("crates/node", "platform")] {
        let imports = module_imports(&crates()[name]);
        assert!(imports[module].iter().all(|used| used == module), "{module} uses {:?}", imports[module]);
    }
}

#[test]
fn a_circle_of_modules_is_found_through_grouped_imports_and_reexports() {
    let has_circle = |in_b: &str| {
        let files = [
            ("a", "pub use crate::top::Setup;"),
            ("a/x", ""),
            ("b", ""),
            ("b/y", in_b),
            ("top", "use crate::b::Item;"),
        ];
        let files = files.into_iter().chain([("c/z", "use super::super::b::Item;"), ("c", "")]);
        !circles(&module_imports(&files.map(|(file, text)| (module_of(file), text.to_owned())).collect())).is_empty()
    };
    assert!(!has_circle("use crate::{a::x::Item, b};"));
    assert!(has_circle("use crate::{a::x::Item, c::{self, z}};"));
    assert!(has_circle("use crate::a::{x::Item, Setup};"));
}

#[test]
fn import_circles_are_small_and_stay_in_their_folder() {
    let crates = crates();
    assert!(crates.contains_key("crates/node") && crates.contains_key("sim"));
    let found: Vec<_> = crates
        .iter()
        .map(|(name, files)| (name, forbidden_circles(files)))
        .filter(|(_, circles)| !circles.is_empty())
        .collect();
    assert!(found.is_empty(), "these files import each other: {found:?}");
}

#[test]
fn the_rule_tells_allowed_circles_from_forbidden_ones() {
    let is_forbidden = |ring: &[&str]| {
        let import =
            |(file, next): (&&str, &&str)| (module_of(file), format!("use crate::{}::Item;", next.replace('/', "::")));
        !forbidden_circles(&ring.iter().zip(ring.iter().cycle().skip(1)).map(import).collect()).is_empty()
    };
    assert!(!is_forbidden(&["a", "a/x", "a/y"]));
    assert!(is_forbidden(&["a/x", "b/y"]));
    assert!(is_forbidden(&["a/w", "a/x", "a/y", "a/z"]));
}

/// The circles among a crate's files that break the rule.
fn forbidden_circles(files: &BTreeMap<Module, String>) -> Vec<Vec<&Module>> {
    let file_of =
        |path: Module| (0..=path.len()).rev().find_map(|length| Some(files.get_key_value(&path[..length])?.0));
    let imports = imports(files).map(|(file, paths)| (file, paths.into_iter().filter_map(file_of).collect())).collect();
    circles(&imports)
        .into_iter()
        .filter(|circle| circle.len() > CIRCLE_FILES_MAX || !is_in_one_folder(circle))
        .collect()
}

/// The top-level modules that each top-level module uses.
fn module_imports(files: &BTreeMap<Module, String>) -> BTreeMap<String, BTreeSet<String>> {
    let mut modules: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (file, paths) in imports(files).filter(|(file, _)| !file.is_empty()) {
        let used = paths.into_iter().filter_map(|path| path.into_iter().next());
        modules.entry(file[0].clone()).or_default().extend(used);
    }
    modules
}

/// The paths that each file uses. A re-export does not count. An import of a re-exported name counts as a use of its origin.
fn imports(files: &BTreeMap<Module, String>) -> impl Iterator<Item = (&Module, Vec<Module>)> {
    let is_reexport = |line: &&str| line.starts_with("pub use crate::") && line.ends_with(';');
    let mut origins = BTreeMap::new();
    for (file, text) in files {
        for origin in text.lines().filter(is_reexport).flat_map(|line| paths(line, file)) {
            origins.insert([file.as_slice(), &origin[origin.len() - 1..]].concat(), origin);
        }
    }
    files.iter().map(move |(file, text)| {
        let code: Vec<&str> = text.lines().filter(|line| !is_reexport(line)).collect();
        let origin = |path: Module| {
            origins.iter().find(|(name, _)| path.starts_with(name)).map_or(path.clone(), |(_, origin)| origin.clone())
        };
        (file, paths(&code.join("\n"), file).into_iter().map(origin).collect())
    })
}

/// The strongly connected components with more than one member, each sorted.
fn circles<Name: Ord + Clone>(imports: &BTreeMap<Name, BTreeSet<Name>>) -> BTreeSet<Vec<Name>> {
    let mut reaches = imports.clone();
    // Warshall's transitive closure.
    for via in imports.keys() {
        let further = reaches[via].clone();
        reaches
            .values_mut()
            .filter(|reached| reached.contains(via))
            .for_each(|reached| reached.extend(further.clone()));
    }
    let leads_to = |from: &Name, to: &Name| reaches.get(from).is_some_and(|reached| reached.contains(to));
    let circle_of =
        |name: &Name| reaches[name].iter().filter(|other| leads_to(other, name)).cloned().collect::<Vec<_>>();
    imports.keys().map(circle_of).filter(|circle| circle.len() > 1).collect()
}

/// `a.rs` counts as part of the folder `a`. It sorts before the files in there.
fn is_in_one_folder(sorted: &[&Module]) -> bool {
    let Some((_, folder)) = sorted.last().and_then(|last| last.split_last()) else { return true };
    sorted.iter().all(|file| file.starts_with(folder) && file.len() <= folder.len() + 1)
}

fn module_of(path: &str) -> Module {
    path.trim_end_matches(".rs").split('/').filter(|name| *name != "lib").map(str::to_owned).collect()
}

/// The paths into its own crate that a file uses outside its tests.
fn paths(text: &str, module: &Module) -> Vec<Module> {
    let is_test_module =
        |at: &usize| text[*at..].lines().nth(2).is_some_and(|item| item.contains("mod ") && item.ends_with('{'));
    let end = text.match_indices("\n#[cfg(test)]\n").map(|(at, _)| at).find(is_test_module).unwrap_or(text.len());
    let code: String =
        text[..end].lines().map(|line| line.split("//").next().unwrap().trim().to_owned() + " ").collect();
    let mut found = Vec::new();
    for start in ["crate::", "super::", "self::"] {
        for (at, _) in code.match_indices(start) {
            if code[..at].ends_with(|before: char| before.is_alphanumeric() || before == ':' || before == '_') {
                continue;
            }
            let mut base = match start {
                "crate::" => Vec::new(),
                "self::" => module.clone(),
                _ => module[..module.len().saturating_sub(1)].to_vec(),
            };
            let mut rest = &code[at + start.len()..];
            while let Some(further) = rest.strip_prefix("super::") {
                base.pop();
                rest = further;
            }
            tree(rest, base, &mut found);
        }
    }
    found
}

/// Reads a path, or a tree of them: `a::{b, c::{d, e}}`. Returns what comes after it.
fn tree<'a>(text: &'a str, mut base: Module, found: &mut Vec<Module>) -> &'a str {
    let mut rest = text.trim_start();
    loop {
        if let Some(mut inner) = rest.strip_prefix('{') {
            loop {
                inner = tree(inner, base.clone(), found).trim_start();
                match inner.strip_prefix(',') {
                    Some(next) => inner = next,
                    None => return inner.strip_prefix('}').unwrap_or(inner),
                }
            }
        }
        let end = rest.find(|letter: char| !letter.is_alphanumeric() && letter != '_').unwrap_or(rest.len());
        base.extend(Some(&rest[..end]).filter(|name| !["", "self"].contains(name)).map(str::to_owned));
        rest = &rest[end..];
        match rest.strip_prefix("::") {
            Some(next) => rest = next,
            None => {
                found.push(base);
                return rest.trim_start().strip_prefix("as ").map_or(rest, |alias| {
                    alias.trim_start_matches(|letter: char| letter.is_alphanumeric() || letter == '_')
                });
            }
        }
    }
}
