package migrate

import (
	"cmp"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Suppose that the mirror writes the offset 1,000 while the partition's leader epoch is 1. No record below that offset has a later epoch
// then. If epoch 1 is later found to end at 500, the records from there on have been replaced, whatever the client has committed with its
// offset, and whatever their timestamps say.

// logEpochs has the leader epochs of a group's partitions, as read after the commits that its link holds. They are only in this daemon's
// memory, and say nothing about a link that another leader has written since.
type logEpochs struct {
	confirmed int64 // [image.LinkTerms.Confirmed] of that link
	of        map[Partition]int32
}

// noteEpochs follows the planning of a job, which has looked up its topics and found no restore.
func (b *Bridge) noteEpochs(j *job) {
	switch link := cmp.Or(j.before, j.Link); {
	case !j.HasMembers && !j.final: // a stopped group takes any changed offset at its next start
		b.epochs.Delete(j.Name)
	case link != nil:
		noted := logEpochs{link.Terms.Confirmed, make(map[Partition]int32, len(j.want))}
		for p, o := range j.want {
			if r, ok := b.cfg.Directory.Replicas(fetch.Log{Topic: p.Topic, TopicID: o.TopicID, Partition: p.Number}); ok {
				noted.of[p] = r.Epoch
			}
		}
		b.epochs.Store(j.Name, noted)
	}
}

// epochsOf returns the leader epochs that belong to a link; none if they are not known.
func (b *Bridge) epochsOf(link *image.Link) map[Partition]int32 {
	if noted, ok := b.epochs.Load(link.Group); ok && noted.(logEpochs).confirmed == link.Terms.Confirmed {
		return noted.(logEpochs).of
	}
	return nil
}
