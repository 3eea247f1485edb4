package summary

import (
	"cmp"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// MaxBytes bounds the byte form of an [Image], since each change writes all of it. That is room for about 100,000 buckets in all.
const MaxBytes = 2 << 20

// Image is the summaries that replicas have. It is never changed: a change makes another one.
type Image struct {
	Sequence  uint64     // one more than that of the image before; 0: nothing was ever written
	Summaries []*Summary // by key
}

// Follows reports whether a record makes the image before obsolete.
func (im *Image) Follows(before *Image) bool { return im.Sequence == before.Sequence+1 }

func compareKeys(a, b *Key) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), slices.Compare(a.TopicID[:], b.TopicID[:]), cmp.Compare(a.Partition, b.Partition),
		cmp.Compare(a.Rule.Partitions, b.Rule.Partitions), cmp.Compare(a.Rule.Factor, b.Rule.Factor), cmp.Compare(a.flags(), b.flags()))
}

func (im *Image) search(k Key) (int, bool) {
	return slices.BinarySearchFunc(im.Summaries, &k, func(s *Summary, k *Key) int { return compareKeys(&s.Key, k) })
}

// Of returns the summary of a key, nil if there is none. The caller does not change it.
func (im *Image) Of(k Key) *Summary {
	if i, ok := im.search(k); ok {
		return im.Summaries[i]
	}
	return nil
}

// With returns the next image, which includes the updates and has only keys that are shown (by a view); the image itself if that changes nothing.
// A summary of a later leader epoch replaces the present one, and one of an earlier epoch is ignored. At [MaxBytes] summaries are
// left out, those without an update first; dropped counts them.
func (im *Image) With(updates []*Summary, shown func(fetch.Log, fetch.Rule) bool) (next *Image, dropped int) {
	next = &Image{Sequence: im.Sequence + 1, Summaries: slices.Clone(im.Summaries)}
	for _, s := range updates {
		switch i, ok := next.search(s.Key); {
		case !ok:
			next.Summaries = slices.Insert(next.Summaries, i, s)
		case next.Summaries[i].Epoch < s.Epoch:
			next.Summaries[i] = s
		case next.Summaries[i].Epoch == s.Epoch:
			next.Summaries[i] = next.Summaries[i].Clone()
			next.Summaries[i].Merge(s)
		}
	}
	next.Summaries = slices.DeleteFunc(next.Summaries, func(s *Summary) bool { return !shown(s.Log, s.Rule) })
	excess := next.Size() - MaxBytes
	for _, changed := range []bool{false, true} {
		next.Summaries = slices.DeleteFunc(next.Summaries, func(s *Summary) bool {
			if excess <= 0 || !changed && im.Of(s.Key) != s {
				return false
			}
			excess, dropped = excess-s.Size(), dropped+1
			return true
		})
	}
	if slices.EqualFunc(im.Summaries, next.Summaries, (*Summary).Equal) {
		return im, dropped
	}
	return next, dropped
}
