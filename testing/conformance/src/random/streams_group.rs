//! Random histories of one streams group (KIP-1071), in the macros of the script of streams groups.
//!
//! A dynamic and a static member share one stateful task, so that the assignor has no choice. The script keeps the
//! epoch of member n in `$en`, and its active and standby tasks in `$an` and `$sn`.

use super::chance::Chance;

const STATIC_MEMBER: usize = 1;

/// The text of a history of this many steps.
pub fn streams_group_history(seed: u64, number: u64, steps: usize) -> String {
    let mut chance = Chance::new(seed, number);
    let mut lines = vec![format!("== random-streams-{seed}-{number}\nuse st-world")];
    let mut ids: [Option<String>; 2] = [None, None];
    let mut is_away = false;
    let mut next = None;
    for step in 0..steps {
        let forced = next.take();
        let n = forced.unwrap_or_else(|| chance.below(2) as usize);
        is_away &= n != STATIC_MEMBER;
        let instance = if n == STATIC_MEMBER { r#","instanceId":"static""# } else { "" };
        let bind = format!("=> e{n}=memberEpoch a{n}?=activeTasks s{n}?=standbyTasks");
        let is_new = ids[n].is_none();
        let id = ids[n].get_or_insert_with(|| format!("m{n}-{step}")).clone();
        lines.push(match chance.below(100) {
            _ if is_new => format!(r#"!st-join {id} ,"processId":"p{n}"{instance} {bind}"#),
            _ if forced.is_some() => format!(r#"!st {id} "$e{n}" {instance} {bind}"#),
            0..3 => "restart".to_owned(),
            3..12 => format!("!sg-set streams.num.standby.replicas {}", chance.below(3)),
            12..18 if n == STATIC_MEMBER => {
                ids[n] = None;
                is_away = true;
                format!("!st {id} -2 {instance}")
            }
            12..24 if !is_away => {
                ids[n] = None;
                // The other member takes the task before a new one joins, or the assignor could choose between them.
                next = Some(1 - n);
                format!("!st {id} -1 {instance}")
            }
            12..28 => format!(r#"!st {id} "$e{n}+1" {instance}"#),
            28..34 => format!(r#"!st {id} "$e{n}" ,"rackId":"r{}"{instance} {bind}"#, chance.below(2)),
            34..55 => format!(r#"!cg-commit 9 "{id}" "$e{n}{:+}" 0"#, 1 - chance.below(5).cast_signed()),
            55..75 => format!(r#"!st {id} "$e{n}" {instance} {bind}"#),
            _ => format!(
                r#"!st-idle {id} "$e{n}" ,"activeTasks":"$a{n}","standbyTasks":"$s{n}"{instance} {bind}"#
            ),
        });
        lines.push("!st-show".to_owned());
    }
    lines.join("\n") + "\n"
}
