package view

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// View shows the topic Topic, which has Partitions partitions, with Factor times as many.
type View struct {
	Name string
	ID   [16]byte // of the view itself, as topics have one; never zero
	// Topic is the real topic. The view is bound to its id and its number of partitions: another topic of the name, or more
	// partitions, would change what a virtual partition holds.
	Topic      string
	TopicID    [16]byte
	Partitions int32
	Factor     int32
	// FailOnDataLoss answers a fetch below the log start with OFFSET_OUT_OF_RANGE unless the deleted offsets are known to have had no
	// record of the virtual partition. Otherwise only a known loss is an error.
	FailOnDataLoss bool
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
	// ConfigUpdate stands alone: a view of the name exists, and is bound to its topic again.
	ConfigUpdate = "view.update"
)

// Size returns the number of virtual partitions.
func (v *View) Size() int32 { return v.Partitions * v.Factor }

// Real returns the real partition whose records a virtual partition has.
func (v *View) Real(partition int32) int32 { return partition % v.Partitions }

// Sub returns the sub-index of a virtual partition: which of the Factor shares of its real partition it has.
func (v *View) Sub(partition int32) int32 { return partition / v.Partitions }

// Virtual returns the virtual partition that has the share sub of a real partition.
func (v *View) Virtual(partition, sub int32) int32 { return partition + v.Partitions*sub }

// Has tells whether there is such a virtual partition.
func (v *View) Has(partition int32) bool { return partition >= 0 && partition < v.Size() }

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
}

// Update binds a view to its topic again, which has grown or was created anew.
type Update struct {
	Name string // the rest of the view is in the image
	// What the view had before.
	ID         [16]byte
	Partitions int32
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
