//! A test cluster of two hosts backed by temporary directories, with event recording and simulated
//! Ctrl-C.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tempfile::TempDir;
use tokio::sync::mpsc::UnboundedSender;

use super::TestModel;
use super::fake_host::{ROOT, fake_host};
use super::fake_patroni::FakePatroni;
use crate::exec::event::{Event, EventSink};
use crate::exec::journal::Journal;
use crate::exec::lock::ClusterLock;
use crate::exec::run_loop::StopSignals;
use crate::exec::worker::Worker;
use crate::exec::{Apply, ApplyError, Parallelism, RunSummary, probe_all};
use crate::plan::{ObservedState, Plan, Selection};
use crate::transport::tests::fake::FakeConnection;
use crate::transport::{Connection, Prober};

/// An event sink that records all events and can simulate Ctrl-C.
///
/// The fields are the recorded events, one sender for each Ctrl-C to send, and the text that a
/// `Waiting` event must contain to trigger Ctrl-C.
#[derive(Default)]
pub(super) struct EventRecorder(
    pub(super) Mutex<Vec<Event>>,
    Mutex<Vec<UnboundedSender<()>>>,
    Mutex<&'static str>,
);

impl EventSink for EventRecorder {
    /// Records `event`, and sends the pending stop signals at the first `Waiting` event that
    /// matches the trigger text. If the trigger text is empty, the first batch triggers them.
    fn event(&self, event: Event) {
        let wait = *self.2.lock().unwrap();
        let is_trigger = match &event {
            Event::BatchStarted { .. } => wait.is_empty(),
            Event::Waiting { what, .. } => !wait.is_empty() && what.contains(wait),
            _ => false,
        };
        if is_trigger {
            self.1.lock().unwrap().drain(..).for_each(|sender| sender.send(()).unwrap());
        }
        self.0.lock().unwrap().push(event);
    }
}

/// A model and its fake hosts, whose directories are deleted on drop.
pub(super) struct TestCluster {
    pub(super) model: TestModel,
    pub(super) fakes: BTreeMap<String, FakeConnection>,
    pub(super) recorder: Arc<EventRecorder>,
    dir: TempDir,
}

impl TestCluster {
    pub(super) fn new(steps: &str) -> Self {
        Self::with_settings(steps, "{}")
    }

    /// Creates a cluster whose hosts talk to the fake Patroni `members`. `settings` is the desired
    /// Patroni configuration.
    pub(super) fn with_members(steps: &str, members: &FakePatroni, settings: &str) -> Self {
        let lab = Self::with_settings(steps, settings);
        for host in ["n1", "n2"] {
            fs::write(lab.path(host, "member"), members.url(host)).unwrap();
        }
        lab
    }

    fn with_settings(steps: &str, settings: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let templates = dir.path().join("templates");
        fs::create_dir(&templates).unwrap();
        fs::write(templates.join("word.j2"), "word {{ secret('patroni.rest') }}\n").unwrap();
        fs::write(templates.join("settings.json"), settings).unwrap();
        let model = TestModel::tiny(&fill_placeholders(steps), Some(&templates));
        let fakes = ["n1", "n2"].map(|name| (name.to_owned(), fake_host(name, dir.path().join(name))));
        Self { model, fakes: fakes.into(), recorder: Arc::default(), dir }
    }

    /// Replaces the playbook with `steps`, and plans the removal of all other resources in the
    /// ledgers.
    pub(super) async fn set_steps(&mut self, steps: &str, destroy: bool) {
        self.model = TestModel::tiny(&fill_placeholders(steps), Some(&self.dir.path().join("templates")));
        let observed = self.observe().await;
        self.model.prune(&observed, destroy);
    }

    /// Replaces the fake transport of a host with the result of `change`.
    pub(super) fn configure_host(
        &mut self,
        name: &str,
        change: impl FnOnce(FakeConnection) -> FakeConnection,
    ) {
        let fake = self.fakes.remove(name).unwrap();
        self.fakes.insert(name.to_owned(), change(fake));
    }

    pub(super) fn path(&self, host: &str, path: &str) -> PathBuf {
        self.dir.path().join(host).join(path)
    }

    pub(super) fn read(&self, host: &str, path: &str) -> Option<String> {
        let text = fs::read_to_string(self.path(host, path)).ok()?;
        Some(text.replace(&self.path(host, "root").display().to_string(), ROOT))
    }

    pub(super) fn state_dir(&self) -> PathBuf {
        self.dir.path().join("journal")
    }

    /// Returns whether a run emitted a note that contains `needle`.
    pub(super) fn has_note(&self, needle: &str) -> bool {
        let is_match = |event: &Event| matches!(event, Event::Note { text } if text.contains(needle));
        self.recorder.0.lock().unwrap().iter().any(is_match)
    }

    /// Returns the concatenated text of all journals.
    pub(super) fn journal(&self) -> String {
        let runs = fs::read_dir(self.state_dir().join("tiny/runs")).into_iter().flatten().flatten();
        runs.map(|file| fs::read_to_string(file.path()).unwrap()).collect()
    }

    pub(super) fn connections(&self) -> BTreeMap<String, Arc<Connection>> {
        let link = |(name, fake): (&String, &FakeConnection)| {
            (name.clone(), Arc::new(Connection::Fake(fake.clone())))
        };
        self.fakes.iter().map(link).collect()
    }

    pub(super) async fn observe(&self) -> ObservedState {
        // Use separate fakes, so that only a run's own calls are counted and interrupted.
        let probe = |name: &String| {
            let link = Connection::Fake(fake_host(name, self.dir.path().join(name)));
            (name.clone(), Prober::new(Arc::new(link)))
        };
        let probers = self.fakes.keys().map(probe).collect();
        let gathered = probe_all(&probers, &crate::playbook::expand::needs(&self.model.resources), &()).await;
        ObservedState::new(gathered.ok, gathered.failed, 1_790_000_000)
    }

    pub(super) async fn plan(&self) -> Plan {
        self.model.planner().plan(&self.observe().await).unwrap()
    }

    pub(super) async fn apply(&self) -> Apply<'_> {
        Apply {
            connections: self.connections(),
            bundle: Some(self.dir.path().join("bundle")),
            sink: Arc::clone(&self.recorder) as Arc<dyn EventSink>,
            ..offline_apply(&self.model, self.observe().await, self.state_dir())
        }
    }

    /// Returns the worker of a run that has not done anything yet.
    pub(super) async fn worker(&self) -> Worker<'_> {
        let journal = Journal::open(&self.state_dir(), "tiny", "run").unwrap();
        self.apply().await.into_worker("run".to_owned(), ClusterLock::default(), journal, &BTreeMap::new())
    }

    pub(super) async fn run(&self) -> Result<RunSummary, ApplyError> {
        let (sender, stops) = tokio::sync::mpsc::unbounded_channel();
        let result = self.run_until(stops).await;
        drop(sender);
        result
    }

    /// Applies the plan and sends Ctrl-C `times` times as soon as the first batch starts.
    pub(super) async fn run_with_interrupts(&self, times: usize) -> Result<RunSummary, ApplyError> {
        let (sender, stops) = tokio::sync::mpsc::unbounded_channel();
        *self.recorder.1.lock().unwrap() = vec![sender.clone(); times];
        let result = self.run_until(stops).await;
        drop(sender);
        result
    }

    /// Applies the plan and sends Ctrl-C when the run waits for something whose name contains
    /// `wait`.
    pub(super) async fn run_with_interrupt_at(&self, wait: &'static str) -> Result<RunSummary, ApplyError> {
        *self.recorder.2.lock().unwrap() = wait;
        self.run_with_interrupts(1).await
    }

    pub(super) async fn run_until(&self, stops: StopSignals) -> Result<RunSummary, ApplyError> {
        self.apply().await.run_until(stops).await
    }
}

/// Returns an `Apply` that has no connections.
pub(super) fn offline_apply(model: &TestModel, observed: ObservedState, state_dir: PathBuf) -> Apply<'_> {
    Apply {
        planner: model.planner(),
        plan: model.planner().plan(&observed).unwrap(),
        observed,
        observed_at: Instant::now(),
        connections: BTreeMap::new(),
        cluster: "tiny".to_owned(),
        inventory_text: "text".to_owned(),
        command: None,
        provenance: crate::exec::Provenance::default(),
        inventory: BTreeMap::new(),
        stores: BTreeMap::new(),
        step_timeout: Duration::from_secs(20),
        run_timeout: Duration::from_mins(1),
        state_dir,
        bundle: None,
        delivery: None,
        auto_approve: false,
        fail_fast: false,
        selection: Selection::default(),
        parallelism: Parallelism::default(),
        sink: Arc::new(()),
    }
}

/// Replaces `OWN` in `steps` with the current user and group, and `ROOT` with the hosts' root path.
fn fill_placeholders(steps: &str) -> String {
    let own = format!("owner = \"{}\", group = \"{}\"", id("-un"), id("-gn"));
    steps.replace("OWN", &own).replace("ROOT", ROOT)
}

fn id(option: &str) -> String {
    let out = Command::new("id").arg(option).output().unwrap();
    String::from_utf8(out.stdout).unwrap().trim().to_owned()
}
