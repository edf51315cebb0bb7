package main

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The defaults of the Java consumer.
const (
	heartbeatInterval = 3 * time.Second
	commitInterval    = 5 * time.Second
	sessionMillis     = 45_000
	fetchWaitMillis   = 500
	maxBackoff        = time.Second
)

// An imitation sends the requests of a Java consumer with one partition, at a fraction of a real client's cost. It keeps one
// connection to its coordinator and one for fetching, and looks both up over a temporary one.
type imitation struct {
	*member
	bootstrap           []string
	id                  string
	generation          int32
	partition, position atomic.Int32
}

func imitate(bootstrap []string, member *member) {
	consumer := &imitation{member: member, bootstrap: bootstrap}
	go consumer.keepConnected(consumer.findLeader, consumer.fetch)
	consumer.keepConnected(consumer.findCoordinator, consumer.coordinate)
}

// keepConnected uses the broker that `find` names until `use` returns, again and again.
func (m *imitation) keepConnected(find func() string, use func(*connection)) {
	for {
		if broker := find(); broker != "" {
			if c, err := dial(broker); err == nil {
				use(c)
				c.Close()
			}
		}
		time.Sleep(maxBackoff/2 + rand.N(maxBackoff))
	}
}

func askAny[R kmsg.Response](bootstrap []string, request kmsg.Request) (response R, err error) {
	c, err := dial(bootstrap[rand.N(len(bootstrap))])
	if err != nil {
		return response, err
	}
	defer c.Close()
	return call[R](c, request)
}

func (m *imitation) findCoordinator() string {
	found, err := askAny[*kmsg.FindCoordinatorResponse](m.bootstrap, &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: m.group.name})
	if err != nil || found.ErrorCode != 0 {
		return ""
	}
	return address(found.Host, found.Port)
}

func (m *imitation) findLeader() string {
	if !m.isHolding.Load() {
		return ""
	}
	metadata, err := askAny[*kmsg.MetadataResponse](m.bootstrap, metadataRequest(m.group.topic))
	if err != nil {
		return ""
	}
	for _, broker := range metadata.Brokers {
		if broker.NodeID == metadata.Topics[0].Partitions[m.partition.Load()].Leader {
			return address(broker.Host, broker.Port)
		}
	}
	return ""
}

func (m *imitation) coordinate(c *connection) {
	for {
		work := m.join
		if m.generation > 0 {
			work = m.stay
		}
		code, err := work(c)
		if err != nil {
			return
		}
		switch kerr.ErrorForCode(code) {
		case nil, kerr.MemberIDRequired:
		case kerr.UnknownMemberID:
			m.id = ""
			m.generation = 0
		case kerr.RebalanceInProgress, kerr.IllegalGeneration:
			m.generation = 0
		default:
			return
		}
	}
}

func (m *imitation) join(c *connection) (int16, error) {
	m.isHolding.Store(false)
	m.group.hasRebalanced.Store(true)
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{m.group.topic}}
	joined, err := call[*kmsg.JoinGroupResponse](c, &kmsg.JoinGroupRequest{
		Version: 5, Group: m.group.name, MemberID: m.id, ProtocolType: "consumer",
		SessionTimeoutMillis: sessionMillis, RebalanceTimeoutMillis: int32(rebalanceTimeout.Milliseconds()),
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	})
	if joined.MemberID != "" {
		m.id = joined.MemberID
	}
	if err != nil || joined.ErrorCode != 0 {
		return joined.ErrorCode, err
	}
	synced, err := call[*kmsg.SyncGroupResponse](c, &kmsg.SyncGroupRequest{
		Version: 3, Group: m.group.name, MemberID: m.id, Generation: joined.Generation, GroupAssignment: m.assign(joined.Members),
	})
	if err != nil || synced.ErrorCode != 0 {
		return synced.ErrorCode, err
	}
	var assignment kmsg.ConsumerMemberAssignment
	check(assignment.ReadFrom(synced.MemberAssignment))
	m.generation = joined.Generation
	if partitions := assignment.Topics[0].Partitions; len(partitions) == 1 {
		m.partition.Store(partitions[0])
		m.isHolding.Store(true)
	}
	return 0, nil
}

func (m *imitation) assign(members []kmsg.JoinGroupResponseMember) (all []kmsg.SyncGroupRequestGroupAssignment) {
	for index, member := range members {
		topic := kmsg.ConsumerMemberAssignmentTopic{Topic: m.group.topic}
		for partition := index; partition < groupSize; partition += len(members) {
			topic.Partitions = append(topic.Partitions, int32(partition))
		}
		assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{topic}}
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: member.MemberID, MemberAssignment: assignment.AppendTo(nil)})
	}
	return all
}

// stay sends heartbeats and commits until one of them fails.
func (m *imitation) stay(c *connection) (code int16, err error) {
	heartbeats, commits := time.Tick(heartbeatInterval), time.Tick(commitInterval)
	for code == 0 && err == nil {
		select {
		case <-heartbeats:
			var response *kmsg.HeartbeatResponse
			response, err = call[*kmsg.HeartbeatResponse](c, &kmsg.HeartbeatRequest{Version: 3, Group: m.group.name, MemberID: m.id, Generation: m.generation})
			code = response.ErrorCode
		case <-commits:
			code, err = m.commit(c)
		}
	}
	return code, err
}

func (m *imitation) commit(c *connection) (int16, error) {
	offset := kmsg.OffsetCommitRequestTopicPartition{Partition: m.partition.Load(), Offset: int64(m.position.Load()), LeaderEpoch: -1}
	response, err := call[*kmsg.OffsetCommitResponse](c, &kmsg.OffsetCommitRequest{
		Version: 7, Group: m.group.name, MemberID: m.id, Generation: m.generation,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: m.group.topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{offset}}},
	})
	if err != nil {
		return 0, err
	}
	code := response.Topics[0].Partitions[0].ErrorCode
	m.hasCommitted.Store(code == 0 && offset.Offset > 0)
	return code, nil
}

// fetch reads in a fetch session until an error, or until the member gets another partition.
func (m *imitation) fetch(c *connection) {
	partition := m.partition.Load()
	request := &kmsg.FetchRequest{Version: 10, ReplicaID: -1, MaxWaitMillis: fetchWaitMillis, MinBytes: 1, MaxBytes: 50 << 20}
	for partition == m.partition.Load() {
		request.Topics = []kmsg.FetchRequestTopic{{Topic: m.group.topic, Partitions: []kmsg.FetchRequestTopicPartition{{
			Partition: partition, FetchOffset: int64(m.position.Load()), CurrentLeaderEpoch: -1, LogStartOffset: -1, PartitionMaxBytes: 1 << 20,
		}}}}
		response, err := call[*kmsg.FetchResponse](c, request)
		if err != nil || response.ErrorCode != 0 {
			return
		}
		if request.SessionID = response.SessionID; request.SessionID != 0 {
			request.SessionEpoch++
		}
		for _, topic := range response.Topics {
			if row := topic.Partitions[0]; row.ErrorCode != 0 {
				return
			} else if len(row.RecordBatches) > 0 {
				m.position.Store(int32(row.HighWatermark))
			}
		}
	}
}
