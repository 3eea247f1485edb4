package source

import (
	"context"
	"maps"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

const (
	// A topic's cleanup.policy is requested again after policyRefresh, and counts as unknown after policyMaxAge.
	policyRefresh = 20 * time.Second
	policyMaxAge  = 40 * time.Second
	// deniedRefresh is longer, because brokers log every denial.
	deniedRefresh = 5 * time.Minute

	cleanupPolicy = "cleanup.policy"
	retentionTime = "retention.ms"
	retentionSize = "retention.bytes"
)

// policies caches how Kafka cleans topics up.
type policies struct {
	mu         sync.Mutex
	topics     map[topicKey]policyEntry
	queued     []topicKey
	describing bool
}

type topicKey struct {
	name string
	id   [16]byte
}

type policyEntry struct {
	refreshAt        time.Time // when the next request is due
	uncompactedUntil time.Time // until when the topic counts as not compacted
	retention        Retention
}

// Retention says when Kafka removes the records of a topic.
type Retention struct {
	Known            bool
	Time             time.Duration // 0: no limit
	BySize, Compacts bool
}

// Retention does not block. The result is unknown at first, and without the ACL DESCRIBE_CONFIGS on the topic.
func (s *Source) Retention(log fetch.Log) Retention { return s.policy(log).retention }

// MayCompact reports whether a topic may be compacted, for [cache.Source]. It is always true without the ACL DESCRIBE_CONFIGS on the topic.
func (s *Source) MayCompact(log fetch.Log) bool {
	return !time.Now().Before(s.policy(log).uncompactedUntil)
}

// policy returns a topic's entry, and has it refreshed if that is due.
func (s *Source) policy(log fetch.Log) policyEntry {
	p := &s.policies
	key := topicKey{log.Topic, log.TopicID}
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	entry := p.topics[key]
	if !now.Before(entry.refreshAt) {
		if p.topics == nil {
			p.topics = map[topicKey]policyEntry{}
		}
		entry.refreshAt = now.Add(policyRefresh)
		p.topics[key], p.queued = entry, append(p.queued, key)
		if !p.describing {
			p.describing = true
			s.start(s.describePolicies)
		}
	}
	return entry
}

// describePolicies sends requests until no topic is queued.
func (s *Source) describePolicies() {
	p := &s.policies
	for {
		p.mu.Lock()
		queued, sent := p.queued, time.Now()
		p.queued, p.describing = nil, len(queued) > 0
		maps.DeleteFunc(p.topics, func(_ topicKey, entry policyEntry) bool { return sent.Sub(entry.refreshAt) > policyMaxAge })
		p.mu.Unlock()
		if len(queued) == 0 {
			return
		}
		described := s.describeConfigs(queued)
		p.mu.Lock()
		for _, key := range queued {
			switch r := described[key.name]; {
			case r == nil: // the previous result holds until it is too old
			case r.ErrorCode == kerr.TopicAuthorizationFailed.Code:
				p.topics[key] = policyEntry{refreshAt: sent.Add(deniedRefresh)}
			case r.ErrorCode == 0:
				entry := policyEntry{refreshAt: sent.Add(policyRefresh), retention: retentionOf(r.Configs)}
				if entry.retention.Known && !entry.retention.Compacts {
					entry.uncompactedUntil = sent.Add(policyMaxAge)
				}
				p.topics[key] = entry
			default:
				p.topics[key] = policyEntry{refreshAt: sent.Add(policyRefresh)}
			}
		}
		p.mu.Unlock()
	}
}

// describeConfigs returns the topics that Kafka has described, by name.
func (s *Source) describeConfigs(topics []topicKey) map[string]*kmsg.DescribeConfigsResponseResource {
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, t := range topics {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.name, ConfigNames: []string{cleanupPolicy, retentionTime, retentionSize},
		})
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.dir.Patience(2*kafka.RequestTimeout))
	defer cancel()
	resp, err := req.RequestWith(ctx, s.dir.Client())
	if err != nil {
		return nil
	}
	described := make(map[string]*kmsg.DescribeConfigsResponseResource, len(resp.Resources))
	for i := range resp.Resources {
		described[resp.Resources[i].ResourceName] = &resp.Resources[i]
	}
	return described
}

func retentionOf(configs []kmsg.DescribeConfigsResponseResourceConfig) Retention {
	values := make(map[string]string)
	for i := range configs {
		if c := &configs[i]; c.Value != nil {
			values[c.Name] = strings.ToLower(*c.Value)
		}
	}
	policy, known := values[cleanupPolicy]
	r := Retention{Known: known, Compacts: strings.Contains(policy, "compact")}
	limit := func(name string) (int64, bool) {
		n, err := strconv.ParseInt(values[name], 10, 64)
		return n, err == nil && n >= 0 && strings.Contains(policy, "delete")
	}
	_, r.BySize = limit(retentionSize)
	if millis, ok := limit(retentionTime); ok && millis < math.MaxInt64/int64(time.Millisecond) {
		r.Time = time.Duration(max(1, millis)) * time.Millisecond
	}
	return r
}
