package view

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// View shows the topic Topic with Factor times as many partitions. A virtual partition keeps its real partition and its rule as long as
// the view keeps its id.
type View struct {
	Name string
	ID   [16]byte // the view's own topic id; never zero
	// Topic is the real topic. The view is bound to its id: another topic of the name would change the records of a virtual partition.
	Topic   string
	TopicID [16]byte
	// Partitions is the topic's partition count when the view got its id. [View.RealPartitions] returns the current count.
	Partitions int32
	Factor     int32 // virtual partitions for each real partition
	// Growths are the topic's partition increases since then, the oldest first; see [View.Grow].
	Growths []Growth `json:",omitempty"`
	// FormerCounts has the real partitions that are still divided by an earlier partition count. Only the view of a scaled application's
	// input has any, and that is never stored.
	FormerCounts map[int32]int32 `json:"-"`
	// KeylessFirst is that of [fetch.Rule]. Only such a view can have it.
	KeylessFirst bool `json:"-"`
	// FailOnDataLoss is a stored flag without effect, which nothing sets any more. Daemons up to v0.5.0 act on it.
	FailOnDataLoss bool `json:",omitempty"`
	// Listed puts the view into every client's list of all topics, where pattern subscriptions match it.
	Listed bool `json:",omitempty"`
}

// HasSettings reports whether a setting of the view differs from its default. v0.2.0 knows no settings.
func (v *View) HasSettings() bool { return v.FailOnDataLoss || v.Listed }

// Bounds of a view.
const (
	MinFactor = 2
	// MaxPartitions is how many virtual partitions a view may have: clients keep state for each, and so does every group.
	MaxPartitions = 10_000
	// MaxViews bounds the size of each change: an image is replicated as a whole.
	MaxViews = 1000
)

// The topic configs of CreateTopics that declare a view.
const (
	ConfigOf     = "view.of"     // the real topic
	ConfigFactor = "view.factor" // how many times as many partitions
	// ConfigListed is "true" or "false": see [View.Listed].
	ConfigListed = "view.listed"
	// ConfigUpdate says that a view of the name exists, and is to be changed.
	ConfigUpdate = "view.update"
	// ConfigRenumber is used together with ConfigUpdate. If it is "true", a view whose topic has grown is renumbered as if it were new.
	ConfigRenumber = "view.renumber"
)

// The read-only configs of a view.
const (
	ConfigLayout  = "view.layout"   // see [View.Layout]
	ConfigTopicID = "view.topic.id" // the id of the topic that the view is bound to, as [IDText] gives it
)

// IDText returns the id of a topic or view as Kafka's tools print it.
func IDText(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// Validate returns why a view is invalid, in words that can follow the view's name.
func (v *View) Validate() error {
	switch {
	case v.Factor < MinFactor:
		return fmt.Errorf("the factor %d is below %d", v.Factor, MinFactor)
	case v.Partitions < 1:
		return fmt.Errorf("the topic %s has no partitions", v.Topic)
	case int64(v.Partitions)*int64(v.Factor) > MaxPartitions:
		return fmt.Errorf("%d partitions times %d are %d, and a view has at most %d",
			v.Partitions, v.Factor, int64(v.Partitions)*int64(v.Factor), MaxPartitions)
	case v.ID == ([16]byte{}):
		return errors.New("the view has no id")
	case v.Name == "" || v.Topic == "" || v.Name == v.Topic:
		return errors.New("a view needs a name of its own and a topic")
	}
	return nil
}

// Image is the replicated set of all views. It is immutable: a change makes a new one.
type Image struct {
	Sequence uint64 // one more than that of the image before; 0: nothing was ever written
	Views    []View // by name
	// Update is set if this image results from the update of a view.
	Update *Update
	// Grown is set if this image results from the growth of a view.
	Grown *Grown `json:",omitempty"`
}

// Grown names the view that has just grown. The groups that read it get offsets in its new partitions.
type Grown struct {
	Name   string
	Starts []int64 // log start offsets of the real partitions that the growth adds
}

// Update gives a view a new id and the numbers of a new view: it is renumbered, or its topic was recreated.
type Update struct {
	Name string // the rest of the view is in the image
	// The view before the update.
	ID         [16]byte
	Partitions int32
	Growths    []Growth `json:",omitempty"`
	// Starts are the log start offsets of all current partitions of the topic; the offsets of groups move with the update. nil: the topic
	// was recreated, so no offsets move.
	Starts []int64
}

func byName(v View, name string) int { return strings.Compare(v.Name, name) }

// Named returns the view of a name, nil if there is none. The caller does not change it.
func (im *Image) Named(name string) *View {
	i, ok := slices.BinarySearchFunc(im.Views, name, byName)
	if !ok {
		return nil
	}
	return &im.Views[i]
}

// WithID returns the view that has an id, nil if there is none. The caller does not change it.
func (im *Image) WithID(id [16]byte) *View {
	for i := range im.Views {
		if im.Views[i].ID == id {
			return &im.Views[i]
		}
	}
	return nil
}

// Of returns the views of a real topic.
func (im *Image) Of(topic string) (views []View) {
	for i := range im.Views {
		if im.Views[i].Topic == topic {
			views = append(views, im.Views[i])
		}
	}
	return views
}

// Admits returns why a new view cannot be added; the error wraps [ErrExists] or [ErrInvalid].
func (im *Image) Admits(v *View) error {
	if err := v.Validate(); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	switch existing := im.Named(v.Name); {
	case existing != nil:
		return fmt.Errorf("%w: %s shows %s", ErrExists, existing.Name, existing.Topic)
	case im.Named(v.Topic) != nil:
		return fmt.Errorf("%w: %s is a view itself", ErrInvalid, v.Topic)
	case len(im.Views) >= MaxViews:
		return fmt.Errorf("%w: the limit of %d views is reached", ErrInvalid, len(im.Views))
	}
	return nil
}

// With returns the next image, with v added or in place of the view of the same name.
func (im *Image) With(v View) *Image {
	next := &Image{Sequence: im.Sequence + 1, Views: slices.Clone(im.Views)}
	i, ok := slices.BinarySearchFunc(next.Views, v.Name, byName)
	if ok {
		next.Views[i] = v
	} else {
		next.Views = slices.Insert(next.Views, i, v)
	}
	return next
}

// Without returns the next image, without the named view.
func (im *Image) Without(name string) *Image {
	next := &Image{Sequence: im.Sequence + 1, Views: slices.Clone(im.Views)}
	next.Views = slices.DeleteFunc(next.Views, func(v View) bool { return v.Name == name })
	return next
}

// Follows reports whether im is the direct successor of before. Any other record is stale or repeated, and is ignored.
func (im *Image) Follows(before *Image) bool { return im.Sequence == before.Sequence+1 }
