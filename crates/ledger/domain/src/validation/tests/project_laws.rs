//! The verdicts of projects in random histories, against a model that keeps every file whole.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_test_size::small_or_full;
use proptest::prelude::*;
use proptest::sample::{Index, select};

use super::laws::LINES;
use super::projects::name;
use super::*;

const PROJECTS: [&str; 3] = ["cart", "checkout", "search"];
const COMMITS: [char; 8] = ['A', 'B', 'C', 'D', 'E', 'F', 'G', 'Y'];

#[derive(Debug, Clone)]
struct File {
    listed: BTreeMap<&'static str, f64>,
    base: Option<char>,
}

#[derive(Debug, Clone)]
enum Operation {
    Push(&'static str),
    Force,
    /// A whole attempt, or in an external queue a report.
    Build(Index, AttemptOutcome),
    /// For one of the latest builds.
    Results(usize, File),
}

#[derive(Default)]
struct Model {
    line: &'static str,
    builds: Vec<(BuildId, CommitId)>,
    red_builds: BTreeMap<RequestNumber, u32>,
    verdicts: BTreeMap<CommitId, (Colour, BuildId)>,
    files: BTreeMap<BuildId, File>,
    named: BTreeSet<&'static str>,
}

impl Model {
    fn degree(&self, letter: char, project: &str) -> Option<f64> {
        let is_named = self.named.contains(project);
        is_named.then(|| self.degree_within(COMMITS.len(), letter, project))?
    }

    fn degree_within(&self, steps: usize, letter: char, project: &str) -> Option<f64> {
        let (colour, build) = self.verdicts.get(&id(letter))?;
        let inherited = |file: &File| self.degree_within(steps.checked_sub(1)?, file.base?, project);
        let reported =
            self.files.get(build).and_then(|file| file.listed.get(project).copied().or_else(|| inherited(file)));
        reported.or((*colour == Colour::Green).then_some(0.0))
    }

    fn report(&mut self, trunk: &mut Trunk, letter: char, colour: Colour) {
        let build = trunk.report(letter, colour);
        self.builds.push((build, id(letter)));
        self.verdicts.insert(id(letter), (colour, build));
    }

    fn attempt(&mut self, trunk: &mut Trunk, request: RequestNumber, outcome: AttemptOutcome) {
        let attempt = trunk.take_with(request, &trunk.drawn.to_be_bytes()).unwrap();
        trunk.finish(attempt, outcome).unwrap();
        let (build, commit) = (BuildId::of_attempt(attempt.mark), trunk.read().known_request(request).unwrap().commit);
        self.builds.push((build, commit.clone()));
        let red_builds = self.red_builds.entry(request).or_default();
        *red_builds += u32::from(outcome == AttemptOutcome::Failed);
        if let Some(colour) = outcome.colour().filter(|colour| *colour == Colour::Green || *red_builds == 2) {
            self.verdicts.insert(commit, (colour, build));
        }
    }

    fn check(&self, trunk: &Trunk, index: &ProjectIndex, project: &str) {
        let (state, name) = (trunk.read(), name(project));
        let verdicts = ProjectVerdicts::new(&state, index, &name).unwrap();
        let is_green = |letter: &char| self.degree(*letter, project) == Some(0.0);
        let in_layers = |layers: Layers| {
            let number = trunk.number(project)?;
            layers.degrees(&state, [number].into()).unwrap().remove(&number).map(Degree::get)
        };
        assert_eq!(verdicts.queue().last_green.map(|green| green.commit), self.line.chars().rfind(is_green).map(id));
        assert_eq!(in_layers(Layers::of_trunk(index)), self.line.chars().rev().find_map(|at| self.degree(at, project)));
        for (place, letter) in self.line.char_indices() {
            let first_green = verdicts.first_green(state.position(&id(letter)).unwrap().unwrap());
            assert_eq!(first_green.map(|green| green.commit), self.line[place..].chars().find(is_green).map(id));
            assert_eq!(verdicts.degree(&id(letter)).map(Degree::get), self.degree(letter, project));
        }
        for letter in COMMITS {
            let verdict = state.commit_requests(&id(letter)).unwrap().and_then(|requests| requests.verdict);
            let layers = verdict.map(|verdict| Layers::of_verdict(&state, index, verdict).unwrap());
            assert_eq!(layers.and_then(in_layers), self.degree(letter, project));
        }
    }
}

fn operation() -> impl Strategy<Value = Operation> {
    use AttemptOutcome::{Failed, Lost, Succeeded};
    let listed = prop::collection::btree_map(select(&PROJECTS[..]), select(&[0.0, 0.0, 0.5, 1.0][..]), 0..3);
    let file =
        (listed, prop::option::weighted(0.8, select(&COMMITS[..]))).prop_map(|(listed, base)| File { listed, base });
    let outcome = prop_oneof![8 => Just(Failed), 3 => Just(Succeeded), 1 => Just(Lost)];
    prop_oneof![
        4 => select(&LINES[..]).prop_map(Operation::Push),
        1 => Just(Operation::Force),
        6 => (any::<Index>(), outcome).prop_map(|(which, outcome)| Operation::Build(which, outcome)),
        8 => (0..4_usize, file).prop_map(|(back, file)| Operation::Results(back, file)),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(32, 256)))]

    #[test]
    fn last_green_of_each_project_is_that_of_the_model(
        is_external in any::<bool>(),
        rounds in prop::collection::vec(prop::collection::vec(operation(), 1..5), 0..40),
    ) {
        let (mut trunk, mut model) = (Trunk::with_slots(2), Model { line: "A", ..Model::default() });
        trunk.push(model.line);
        let mut index = ProjectIndex::read(&trunk.read()).unwrap();
        for operations in rounds {
            let known_events = trunk.events.len();
            for operation in operations {
                let processing = trunk.queue().processing;
                match operation {
                    Operation::Push(line) if is_external => {
                        trunk.move_branch(line);
                        model.line = line;
                    }
                    Operation::Push(line) => (model.line, _) = (line, trunk.push(line)),
                    Operation::Force if !is_external => drop(trunk.force()),
                    Operation::Build(which, outcome) if is_external => {
                        model.report(&mut trunk, *which.get(&COMMITS), outcome.colour().unwrap_or(Colour::Green));
                    }
                    Operation::Build(which, outcome) if !processing.is_empty() => {
                        model.attempt(&mut trunk, *which.get(&processing), outcome);
                    }
                    Operation::Results(back, file) => {
                        let Some((build, commit)) = model.builds.iter().nth_back(back).cloned() else { continue };
                        trunk.record(build, commit, &Vec::from_iter(file.listed.clone()), file.base);
                        model.named.extend(file.listed.keys());
                        model.files.entry(build).or_insert(file);
                    }
                    Operation::Force | Operation::Build(..) => {}
                }
            }
            index = index.updated(&trunk.read(), &trunk.events[known_events..]).unwrap();
            PROJECTS.iter().for_each(|project| model.check(&trunk, &index, project));
        }
    }
}
