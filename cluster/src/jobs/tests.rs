use super::*;
use crate::host::paused;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::Notify;

const SECOND: Duration = Duration::from_secs(1);

/// Ends each run as the next letter says, and records the second at which it began.
struct Script {
    host: Host,
    letters: std::str::Chars<'static>,
    starts: Arc<Mutex<Vec<u64>>>,
    work: Option<Arc<Notify>>,
}

impl Work for Script {
    async fn wait_for_work(&mut self) {
        if let Some(work) = &self.work {
            work.notified().await;
        }
    }

    async fn run(&mut self) -> Result<Next, JobError> {
        self.starts.lock().push(self.host.monotonic().as_secs());
        match self.letters.next() {
            Some('.') => Ok(Next::AsScheduled),
            Some('3') => Ok(Next::After(3 * SECOND)),
            Some('f') => Err("the store is down".into()),
            Some(_) => panic!("a bug"),
            None => Ok(Next::Stop),
        }
    }
}

fn start(job: Job, letters: &'static str, work: Option<Arc<Notify>>) -> (Host, Arc<Mutex<Vec<u64>>>) {
    let host = paused::host();
    let starts = Arc::<Mutex<Vec<u64>>>::default();
    job.spawn(&host, Script { host: host.clone(), letters: letters.chars(), starts: starts.clone(), work });
    (host, starts)
}

#[tokio::test(start_paused = true)]
async fn failures_and_panics_back_off_until_a_success_restores_the_schedule() {
    let job = Job::every("test", 100 * SECOND).first_after(5 * SECOND).backoff(SECOND, 4 * SECOND);
    let (host, starts) = start(job, ".fpff.f3", None);
    host.sleep(1000 * SECOND).await;
    assert_eq!(*starts.lock(), [5, 105, 106, 108, 112, 116, 216, 217, 220]);
    assert_eq!(host.jobs(), [], "a job that has stopped is not listed");
}

#[tokio::test(start_paused = true)]
async fn a_job_waits_for_work_except_for_a_retry_and_reports_its_error() {
    let work = Arc::new(Notify::new());
    let (host, starts) =
        start(Job::on_demand("test").backoff(10 * SECOND, 10 * SECOND), "f.", Some(work.clone()));
    let status =
        || host.jobs().into_iter().map(|job| (job.runs, job.failures, job.error)).collect::<Vec<_>>();
    host.sleep(50 * SECOND).await;
    assert_eq!(status(), [(0, 0, String::new())]);
    work.notify_one();
    host.sleep(SECOND).await;
    assert_eq!(status(), [(1, 1, "the store is down".to_owned())]);
    host.sleep(1000 * SECOND).await;
    assert_eq!((status(), starts.lock().clone()), (vec![(2, 1, String::new())], vec![50, 60]));
}

#[tokio::test(start_paused = true)]
async fn a_draining_node_runs_a_job_until_it_fails() {
    let (host, starts) = start(Job::every("test", 10 * SECOND), "f..f..", None);
    host.sleep(5 * SECOND).await;
    host.begin_drain();
    host.sleep(1000 * SECOND).await;
    assert_eq!(*starts.lock(), [0, 1, 11, 21]);
    assert_eq!(host.jobs(), []);
}

#[tokio::test(start_paused = true)]
async fn cancelling_a_host_ends_its_jobs_and_those_of_its_parts_only() {
    let machine = paused::host();
    let node = machine.with_own_tasks();
    let start_on = |host: &Host| {
        let starts = Arc::<Mutex<Vec<u64>>>::default();
        let script =
            Script { host: host.clone(), letters: ".....".chars(), starts: starts.clone(), work: None };
        Job::every("test", 10 * SECOND).spawn(host, script);
        starts
    };
    let of_machine = start_on(&machine);
    let of_node = start_on(&node);
    let of_other_node = start_on(&machine.with_own_tasks());
    machine.sleep(15 * SECOND).await;
    node.cancel_tasks();
    let too_late = start_on(&node);
    machine.sleep(10 * SECOND).await;
    machine.cancel_tasks();
    machine.sleep(100 * SECOND).await;
    assert_eq!(*of_node.lock(), [0, 10]);
    assert!(too_late.lock().is_empty());
    assert_eq!(*of_machine.lock(), [0, 10, 20]);
    assert_eq!(*of_other_node.lock(), [0, 10, 20]);
    assert_eq!(machine.jobs(), []);
}
