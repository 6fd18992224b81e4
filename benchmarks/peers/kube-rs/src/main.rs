//! The job of `./dev bench peers` on kube-rs; `job.py` describes it. Arguments: workers, number of Servers.

use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::StreamExt;
use kube::api::{DeleteParams, ObjectMeta, Patch, PatchParams, PostParams, Preconditions};
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::runtime::controller::{Action, Config, Controller};
use kube::runtime::reflector::{self, ObjectRef, Store};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, CustomResource, Error, Resource, ResourceExt};
use serde::{Deserialize, Serialize};
use serde_json::json;

const CHILD_KINDS: [&str; 3] = ["Bootstrap", "Host", "Machine"];

/// Child kind -> uid.
type Children = BTreeMap<String, String>;

#[derive(CustomResource, Clone, Debug, Deserialize, Serialize)]
#[kube(group = "peers.example.com", version = "v1", kind = "Schedule", namespaced)]
#[kube(status = "ScheduleStatus", schema = "disabled")]
pub struct ScheduleSpec {}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct ScheduleStatus {
    active: bool,
}

#[derive(CustomResource, Clone, Debug, Deserialize, Serialize)]
#[kube(group = "peers.example.com", version = "v1", kind = "Server", namespaced)]
#[kube(status = "ServerStatus", schema = "disabled")]
pub struct ServerSpec {
    schedule: String,
    template: BTreeMap<String, String>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct ServerStatus {
    on: bool,
    children: Children,
}

/// Prints a line once every Server has been reconciled.
struct FirstPass {
    expected: usize,
    seen: Mutex<Option<HashSet<String>>>,
}

impl FirstPass {
    fn note(&self, server: &Server) {
        let mut guard = self.seen.lock().unwrap();
        let Some(seen) = guard.as_mut() else { return };
        seen.extend(server.uid());
        if seen.len() == self.expected {
            *guard = None;
            println!("reconciled");
        }
    }
}

struct Context {
    client: Client,
    schedules: Store<Schedule>,
    child_resources: [ApiResource; 3],
    first_pass: FirstPass,
}

impl Context {
    async fn create_children(&self, server: &Server, namespace: &str) -> Result<Children, Error> {
        let name = server.name_any();
        let mut children = Children::new();
        for resource in &self.child_resources {
            let api = Api::<DynamicObject>::namespaced_with(self.client.clone(), namespace, resource);
            let mut child = DynamicObject::new(&name, resource).data(json!({"spec": server.spec.template}));
            child.owner_references_mut().extend(server.controller_owner_ref(&()));
            let stored = match api.create(&PostParams::default(), &child).await {
                Err(Error::Api(status)) if status.is_already_exists() => api.get(&name).await,
                other => other,
            }?;
            children.insert(resource.kind.clone(), stored.metadata.uid.unwrap_or_default());
        }
        Ok(children)
    }

    async fn delete_children(&self, name: &str, namespace: &str, children: &Children) -> Result<(), Error> {
        for resource in &self.child_resources {
            let api = Api::<DynamicObject>::namespaced_with(self.client.clone(), namespace, resource);
            let only = Preconditions { uid: children.get(&resource.kind).cloned(), resource_version: None };
            match api.delete(name, &DeleteParams::background().preconditions(only)).await {
                Err(Error::Api(status)) if status.is_not_found() => {}
                other => drop(other?),
            }
        }
        Ok(())
    }
}

async fn reconcile(server: Arc<Server>, context: Arc<Context>) -> Result<Action, Error> {
    // The controller waits for its own store only.
    context.schedules.wait_until_ready().await.expect("the watch of schedules has ended");
    let namespace = server.metadata.namespace.as_deref().unwrap_or_default();
    let Some(schedule) = context.schedules.get(&ObjectRef::new(&server.spec.schedule).within(namespace)) else {
        return Ok(Action::await_change());
    };
    let active = schedule.status.as_ref().is_some_and(|status| status.active);
    let running = server.status.as_ref().filter(|status| status.on);
    if active != running.is_some() {
        let name = server.name_any();
        let children = match running {
            None => Some(context.create_children(&server, namespace).await?),
            Some(status) => {
                context.delete_children(&name, namespace, &status.children).await?;
                None
            }
        };
        let patch = json!({
            "metadata": {"resourceVersion": server.metadata.resource_version},
            "status": {"on": active, "children": children},
        });
        let servers = Api::<Server>::namespaced(context.client.clone(), namespace);
        servers.patch_status(&name, &PatchParams::default(), &Patch::Merge(patch)).await?;
    }
    context.first_pass.note(&server);
    Ok(Action::await_change())
}

fn retry(server: Arc<Server>, error: &Error, _: Arc<Context>) -> Action {
    eprintln!("{}: {error}", server.name_any());
    Action::requeue(Duration::from_secs(1))
}

fn drop_managed_fields(metadata: &mut ObjectMeta) {
    metadata.managed_fields = None;
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [workers, expected] = &arguments[..] else {
        return Err("arguments: WORKERS SERVERS".into());
    };
    let client = Client::try_default().await?;

    let (servers, writer) = reflector::store();
    let server_changes = watcher(Api::<Server>::all(client.clone()), watcher::Config::default())
        .default_backoff()
        .modify(|server| drop_managed_fields(server.meta_mut()))
        .reflect(writer)
        .applied_objects();
    let (schedules, writer) = reflector::store();
    let schedule_changes = watcher(Api::<Schedule>::all(client.clone()), watcher::Config::default())
        .default_backoff()
        .modify(|schedule| drop_managed_fields(schedule.meta_mut()))
        .reflect(writer)
        .touched_objects();

    let context = Context {
        client,
        schedules,
        child_resources: CHILD_KINDS
            .map(|kind| ApiResource::from_gvk(&GroupVersionKind::gvk("peers.example.com", "v1", kind))),
        first_pass: FirstPass { expected: expected.parse()?, seen: Mutex::new(Some(HashSet::new())) },
    };
    Controller::for_stream(server_changes, servers.clone())
        .with_config(Config::default().concurrency(workers.parse()?))
        // A Store has no indexes.
        .watches_stream(schedule_changes, move |schedule: Schedule| {
            let ObjectMeta { name, namespace, .. } = &schedule.metadata;
            let users = servers.state_filter(|server| {
                server.metadata.namespace == *namespace && Some(&server.spec.schedule) == name.as_ref()
            });
            users.into_iter().map(|server| ObjectRef::from_obj(&*server))
        })
        .run(reconcile, retry, Arc::new(context))
        .for_each(|outcome| async move {
            if let Err(error) = outcome {
                eprintln!("{error:?}");
            }
        })
        .await;
    Ok(())
}
