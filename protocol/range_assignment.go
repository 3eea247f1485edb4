package protocol

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// assignmentVersion is that of ConsumerProtocolAssignment. All versions have the same fields, and each client reads the
// first one.
const assignmentVersion = 0

var errAssignmentTooLarge = errors.New("the assignment exceeds the bounds of a frame")

// assignmentBytes encodes the ranges of a range group's member as a ConsumerProtocolAssignment, so that any client fetches the right
// partitions. An empty assignment is encoded like any other: some clients take zero bytes for a rebalance in progress. A range member
// gets the frame as its user data. For a plain member a revoked partition is left out, which is how a cooperative client learns of the
// revocation.
func assignmentBytes(a *image.RangeAssignment) ([]byte, error) {
	out := kmsg.NewConsumerMemberAssignment()
	out.Version = assignmentVersion
	for i := range a.Topics {
		t := kmsg.NewConsumerMemberAssignmentTopic()
		t.Topic = a.Topics[i].Topic
		for j := range a.Topics[i].Partitions {
			p := &a.Topics[i].Partitions[j]
			if !a.Range && isRevoked(p) {
				continue
			}
			t.Partitions = append(t.Partitions, p.Partition)
		}
		if len(t.Partitions) > 0 {
			out.Topics = append(out.Topics, t)
		}
	}
	if a.Range {
		f := assignmentFrame(a)
		if !assignmentFits(f) {
			return nil, errAssignmentTooLarge
		}
		out.UserData = krframe.AppendAssignment(nil, f)
	}
	return out.AppendTo(nil), nil
}

func isRevoked(p *image.AssignedPartition) bool {
	for i := range p.Ranges {
		if p.Ranges[i].Draining {
			return true
		}
	}
	return false
}

func assignmentFrame(a *image.RangeAssignment) *krframe.Assignment {
	f := &krframe.Assignment{
		Epoch:         uint64(a.Epoch),
		ReadCommitted: a.ReadCommitted,
		MaxSteps:      uint16(min(max(a.MaxSteps, 1), krframe.MaxSteps)),
		Workers:       a.Workers,
		Topics:        make([]krframe.AssignedTopic, len(a.Topics)),
	}
	for i := range a.Topics {
		t := &a.Topics[i]
		out := &f.Topics[i]
		out.Topic, out.Partitions = t.Topic, make([]krframe.AssignedPartition, len(t.Partitions))
		for j := range t.Partitions {
			p := &t.Partitions[j]
			ranges := make([]krframe.AssignedRange, len(p.Ranges))
			for k := range p.Ranges {
				r := &p.Ranges[k]
				ranges[k] = krframe.AssignedRange{
					Range: r.Range, Worker: uint16(r.Worker), Lease: r.Lease, Draining: r.Draining, Until: r.Until, Steps: r.Steps,
				}
			}
			out.Partitions[j] = krframe.AssignedPartition{Partition: p.Partition, Ranges: ranges}
		}
	}
	return f
}

// maxCount is the greatest number that a frame's two bytes hold.
const maxCount = 1<<16 - 1

// assignmentFits says whether f is within the bounds beyond which krframe panics.
func assignmentFits(f *krframe.Assignment) bool {
	if len(f.Workers) > krframe.MaxWorkers || len(f.Topics) > maxCount {
		return false
	}
	for i := range f.Topics {
		if len(f.Topics[i].Partitions) > maxCount {
			return false
		}
		for j := range f.Topics[i].Partitions {
			p := &f.Topics[i].Partitions[j]
			if len(p.Ranges) > krframe.MaxRanges {
				return false
			}
			for k := range p.Ranges {
				if len(p.Ranges[k].Steps) > krframe.MaxSteps || int(p.Ranges[k].Worker) >= len(f.Workers) {
					return false
				}
			}
		}
	}
	return true
}
