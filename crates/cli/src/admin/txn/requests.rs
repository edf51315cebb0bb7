//! Describes many transactions or partitions with few requests.

use ottla_client::{
    Batch, BatchResults, ClientError, Coordinator, Destination, Results, TopicPartition, by_topic, check_with,
};
use ottla_wire::messages::describe_producers_request::TopicRequest;
use ottla_wire::messages::describe_producers_response::ProducerState;
use ottla_wire::messages::describe_transactions_response::TransactionState;
use ottla_wire::messages::{
    DescribeProducersRequest, DescribeProducersResponse, DescribeTransactionsRequest,
    DescribeTransactionsResponse,
};

pub(super) struct DescribeTransactions;

impl Batch for DescribeTransactions {
    type Key = String;
    type Value = TransactionState;
    type Request = DescribeTransactionsRequest;

    fn destination<'a>(&self, id: &'a String) -> Destination<'a> {
        Destination::Coordinator(Coordinator::Transaction, id)
    }

    fn request(&self, ids: &[String], _: i16) -> DescribeTransactionsRequest {
        let transactional_ids = ids.iter().map(|id| id.as_str().into()).collect();
        DescribeTransactionsRequest { transactional_ids, ..Default::default() }
    }

    fn results(
        &self,
        _: &[String],
        response: DescribeTransactionsResponse,
        _: i16,
    ) -> Result<BatchResults<Self>, ClientError> {
        let result = |found: TransactionState| {
            let id = found.transactional_id.to_string();
            let checked = check_with(
                found.error_code,
                "DescribeTransactions",
                || format!("transactional id {id:?}"),
                None,
            );
            (id, checked.map(|()| found))
        };
        Ok(response.transaction_states.into_iter().map(result).collect())
    }
}

pub(super) struct DescribeProducers;

impl Batch for DescribeProducers {
    type Key = TopicPartition;
    type Value = Vec<ProducerState>;
    type Request = DescribeProducersRequest;

    fn destination<'a>(&self, partition: &'a TopicPartition) -> Destination<'a> {
        Destination::Leader(partition)
    }

    fn request(&self, partitions: &[TopicPartition], _: i16) -> DescribeProducersRequest {
        let topic = |name: &str, partition_indexes| TopicRequest {
            name: name.into(),
            partition_indexes,
            ..Default::default()
        };
        DescribeProducersRequest {
            topics: by_topic(partitions, topic, |at| at.partition),
            ..Default::default()
        }
    }

    fn results(
        &self,
        _: &[TopicPartition],
        response: DescribeProducersResponse,
        _: i16,
    ) -> Result<BatchResults<Self>, ClientError> {
        let mut results = Results::new();
        for topic in response.topics {
            for row in topic.partitions {
                let at = TopicPartition::new(&topic.name, row.partition_index);
                let checked = check_with(
                    row.error_code,
                    "DescribeProducers",
                    || at.to_string(),
                    row.error_message.as_deref(),
                );
                results.insert(at, checked.map(|()| row.active_producers));
            }
        }
        Ok(results)
    }
}
