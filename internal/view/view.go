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
	ID   [16]byte // of the view itself, as topics have one; never zero
	// Topic is the real topic. The view is bound to its id: another topic of the name would change what a virtual partition holds.
	Topic   string
	TopicID [16]byte
	// Partitions is how many the topic had when the view got its id. [View.RealPartitions] tells how many the view shows now.
	Partitions int32
	Factor     int32
	// Growths are those of the topic since, the oldest first; see [View.Grow].
	Growths []Growth `json:",omitempty"`
	// FailOnDataLoss answers a fetch below the log start with OFFSET_OUT_OF_RANGE unless the deleted offsets are known to have had no
	// record of the virtual partition. Otherwise only a known loss is an error.
	FailOnDataLoss bool `json:",omitempty"`
}

// Bounds of a view.
const (
	MinFactor = 2
	// MaxPartitions is how many virtual partitions a view may have: clients keep something for each, and so does every group.
	MaxPartitions = 10_000
	// MaxViews bounds what each change writes: an image is replicated as a whole.
	MaxViews = 1000
)

// The settings by which a topic that is to be created is declared to be a view.
const (
	ConfigOf     = "view.of"     // the real topic
	ConfigFactor = "view.factor" // how many times as many partitions
	// ConfigFailOnDataLoss is "true" or "false": see [View.FailOnDataLoss].
	ConfigFailOnDataLoss = "view.fail.on.data.loss"
	// ConfigUpdate says that a view of the name exists, and is to be changed.
	ConfigUpdate = "view.update"
	// ConfigRenumber goes with ConfigUpdate. If it is "true", a view whose topic has grown gets the numbers of a new one.
	ConfigRenumber = "view.renumber"
)

// The settings that a view only shows.
const (
	ConfigLayout  = "view.layout"   // see [View.Layout]
	ConfigTopicID = "view.topic.id" // of the topic that the view is bound to, as [IDText] gives it
)

// IDText returns the id of a topic or view as Kafka's tools print it.
func IDText(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// Validate reports, in words that follow the view's name, what makes a view impossible.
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

// Image is all views, as replicas have them. It is never changed: a change makes another one.
type Image struct {
	Sequence uint64 // one more than that of the image before; 0: nothing was ever written
	Views    []View // by name
	// Update says that this image came of the update of a view; nil: it did not.
	Update *Update
	// Grown says that it came of the last growth of a view; nil: it did not.
	Grown *Grown `json:",omitempty"`
}

// Grown names the view that has just grown. The groups that read it get offsets in its new partitions.
type Grown struct {
	Name   string
	Starts []int64 // where the logs of the real partitions begin that the growth adds
}

// Update gives a view a new id and the numbers of a new view: it is renumbered, or its topic was created anew.
type Update struct {
	Name string // the rest of the view is in the image
	// What the view had before.
	ID         [16]byte
	Partitions int32
	Growths    []Growth `json:",omitempty"`
	// Starts are where the logs of the topic's partitions begin, of each that it has by now; the offsets of groups go along with the update.
	// nil: it is another topic, of which no group has read anything.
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

// Admits reports why a new view cannot join the others; the error wraps [ErrExists] or [ErrInvalid].
func (im *Image) Admits(v *View) error {
	if err := v.Validate(); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	switch known := im.Named(v.Name); {
	case known != nil:
		return fmt.Errorf("%w: %s shows %s", ErrExists, known.Name, known.Topic)
	case im.Named(v.Topic) != nil:
		return fmt.Errorf("%w: %s is a view itself", ErrInvalid, v.Topic)
	case len(im.Views) >= MaxViews:
		return fmt.Errorf("%w: there are %d views, which is as many as there may be", ErrInvalid, len(im.Views))
	}
	return nil
}

// With returns the next image, in which v is there, in the place of one of the same name if there is one.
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

// Without returns the next image, in which the view of a name is missing.
func (im *Image) Without(name string) *Image {
	next := &Image{Sequence: im.Sequence + 1, Views: slices.Clone(im.Views)}
	next.Views = slices.DeleteFunc(next.Views, func(v View) bool { return v.Name == name })
	return next
}

// Follows tells whether a record makes the image before obsolete. One that does not was decided on an older image, or comes
// again, and changes nothing.
func (im *Image) Follows(before *Image) bool { return im.Sequence == before.Sequence+1 }
