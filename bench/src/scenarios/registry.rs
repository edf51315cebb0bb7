//! The schema registry next to Apicurio.

use crate::figures::{ADDED_START, REQUESTS, RESIDENT};
use crate::goal::Goal;
use crate::scenario::{Case, Scenario};
use crate::sides::Side::{Apicurio, OttlaDisk, SinkHttp};
use crate::work::{RegistryWork, Work};

pub(super) fn registry() -> Scenario {
    const REGISTER: &str = "registrations";
    const LOOK_UP: &str = "look-ups by id";
    const START: &str = "start with many versions, after kill -9";
    let sides = [SinkHttp, OttlaDisk, Apicurio];
    Scenario {
        name: "registry",
        title: "The schema registry: registrations, look-ups, memory, and the start with many versions",
        method: "16 connections each have one request in flight. A subject gets ten versions of an Avro record, and \
                 both registries check each for BACKWARD compatibility. Ottla answers a registration after \
                 fdatasync; Apicurio's default store is in memory, and loses everything at a restart. A round has \
                 a fiftieth of --versions as registrations, and a quarter as look-ups of 500 ids. Four such \
                 rounds come first and are not counted, so that Java's compiler has done its work. All sides \
                 receive the same requests, and the memory is read after each measurement. The sink shows the \
                 limit of the load program. The start is that of another Ottla with as many versions as --versions \
                 says, from exec until the last id is served, less that of an Ottla without versions.",
        cases: vec![
            Case::warm_up(Work::Registry(RegistryWork::WarmUp), &sides, 0),
            Case::new(REGISTER, Work::Registry(RegistryWork::Register), &sides),
            Case::new(LOOK_UP, Work::Registry(RegistryWork::LookUp), &sides),
            Case::new(START, Work::Registry(RegistryWork::Start), &[OttlaDisk]),
        ],
        goals: vec![
            Goal::new(REQUESTS, LOOK_UP, OttlaDisk).by(Apicurio).at_least(3.0),
            Goal::new(REQUESTS, REGISTER, OttlaDisk).by(Apicurio).at_least(3.0),
            Goal::new(RESIDENT, LOOK_UP, OttlaDisk).by(Apicurio).at_most(0.1),
            Goal::new(ADDED_START, START, OttlaDisk).at_most(1000.0),
            Goal::new(REQUESTS, LOOK_UP, OttlaDisk).by(SinkHttp),
        ],
        ..Scenario::SHORT
    }
}
