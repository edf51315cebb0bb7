//! Properties of the assignor over sequences of groups.

use super::*;
use proptest::collection::vec;
use proptest::prelude::*;

fn next(subtopologies: &[(i32, usize)], processes: &[String], previous: &[Vec<Task>]) -> Vec<Vec<Task>> {
    let members = processes.iter().zip(previous).map(|(process_id, previous)| MemberSpec {
        process_id,
        previous: previous.clone(),
        offsets: Vec::new(),
    });
    assign(subtopologies, &members.collect::<Vec<_>>())
}

fn active(targets: &[Vec<Task>]) -> Vec<Vec<Task>> {
    targets.iter().map(|target| target.iter().filter(|task| !task.is_standby).copied().collect()).collect()
}

fn check(subtopologies: &[(i32, usize)], processes: &[String], targets: &[Vec<Task>]) {
    let distinct: BTreeSet<&String> = processes.iter().collect();
    for (subtopology, &(count, standbys)) in (0..).zip(subtopologies) {
        for partition in 0..count {
            let owners = |is_standby| {
                let task = Task { is_standby, subtopology, partition };
                processes
                    .iter()
                    .zip(targets)
                    .filter(move |(_, target)| target.contains(&task))
                    .map(|(process, _)| process)
            };
            let standbys = standbys.min(distinct.len() - 1);
            assert_eq!((owners(false).count(), owners(true).count()), (1, standbys));
            assert_eq!(owners(false).chain(owners(true)).collect::<BTreeSet<_>>().len(), 1 + standbys);
        }
    }
    let loads: Vec<usize> = active(targets).iter().map(Vec::len).collect();
    assert!(loads.iter().max().unwrap() - loads.iter().min().unwrap() <= 1);
    for process in distinct {
        let own: Vec<usize> =
            processes.iter().zip(&loads).filter(|(id, _)| *id == process).map(|(_, load)| *load).collect();
        assert!(
            (own.iter().sum::<usize>() * loads.len()).abs_diff(loads.iter().sum::<usize>() * own.len())
                < loads.len()
        );
    }
    assert_eq!(active(&next(subtopologies, processes, targets)), active(targets));
}

proptest! {
    #[test]
    fn g_160_tasks_are_complete_proportional_and_sticky(
        subtopologies in vec((1..12, 0..3usize), 1..4),
        groups in vec(vec("[a-d]", 1..10), 1..6),
    ) {
        let mut targets = Vec::new();
        for processes in groups {
            targets.resize(processes.len(), Vec::new());
            targets = next(&subtopologies, &processes, &targets);
            check(&subtopologies, &processes, &targets);
        }
    }
}

#[test]
fn g_160_a_task_goes_to_its_standby_or_to_the_newest_state() {
    let task = |partition, is_standby| Task { is_standby, subtopology: 0, partition };
    let members = [
        MemberSpec {
            process_id: "a",
            previous: Vec::new(),
            offsets: vec![(task(0, false), Offset(9)), (task(1, false), Offset(5))],
        },
        MemberSpec { process_id: "b", previous: Vec::new(), offsets: vec![(task(1, false), Offset(7))] },
        MemberSpec { process_id: "c", previous: vec![task(0, true)], offsets: Vec::new() },
    ];
    assert_eq!(assign(&[(3, 0)], &members), [[task(2, false)], [task(1, false)], [task(0, false)]]);
}

/// A search of all members for each task would take 2 * 10^9 steps for each placement here.
#[test]
fn g_160_the_largest_group_is_balanced() {
    for members_of_process in [1, 10_000] {
        let processes: Vec<String> =
            (0..20_000).map(|member| (member / members_of_process).to_string()).collect();
        let mut previous = vec![Vec::new(); processes.len()];
        previous[0] =
            (0..50_000).map(|partition| Task { is_standby: false, subtopology: 0, partition }).collect();
        let targets = next(&[(100_000, 0)], &processes, &previous);
        assert!(targets.iter().all(|target| target.len() == 5));
        assert_eq!(targets.iter().flatten().collect::<BTreeSet<_>>().len(), 100_000);
    }
}
