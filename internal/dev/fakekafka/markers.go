package fakekafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
)

const requestTimeout = 10 * time.Second

// safeDowngrade is an upgrade type of UpdateFeatures.
const safeDowngrade = 2

// WriteMarkers makes a kfake cluster write transaction markers into __consumer_offsets and report the outcome of transactions, as
// Kafka does. By itself kfake has no such topic, and reports every ended transaction as Empty. client must be a client of the cluster
// that lives as long as the cluster. The markers have the epochs of transaction.version 1, so the cluster is lowered to that.
func WriteMarkers(cluster *kfake.Cluster, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(client.Context(), requestTimeout)
	defer cancel()
	_, err := kadm.NewClient(client).CreateTopic(ctx, 1, -1, map[string]*string{"kfake.is_internal": new("true")}, txn.OffsetsTopic)
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("the fake Kafka cannot create %s: %w", txn.OffsetsTopic, err)
	}
	lower := kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: "transaction.version", MaxVersionLevel: 1, UpgradeType: safeDowngrade},
	}}
	resp, err := lower.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("the fake Kafka cannot lower its transaction.version: %w", err)
	}
	partitions := int32(len(cluster.PartitionInfos(txn.OffsetsTopic)))
	cluster.ControlKey(int16(kmsg.AddOffsetsToTxn), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		add, code := req.(*kmsg.AddOffsetsToTxnRequest), int16(0)
		cluster.SleepControl(func() { code = addOffsetsPartition(client, add, txn.PartitionOf(add.Group, partitions)) })
		if code == 0 {
			return nil, nil, false
		}
		return &kmsg.AddOffsetsToTxnResponse{Version: add.Version, ErrorCode: code}, nil, true
	})
	return reportOutcomes(cluster, client)
}

// addOffsetsPartition adds a partition of __consumer_offsets to a transaction, and returns the error code.
func addOffsetsPartition(client *kgo.Client, add *kmsg.AddOffsetsToTxnRequest, partition int32) int16 {
	ctx, cancel := context.WithTimeout(client.Context(), requestTimeout)
	defer cancel()
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = add.TransactionalID, add.ProducerID, add.ProducerEpoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: txn.OffsetsTopic, Partitions: []int32{partition}}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
		return kerr.CoordinatorNotAvailable.Code
	}
	return resp.Topics[0].Partitions[0].ErrorCode
}
