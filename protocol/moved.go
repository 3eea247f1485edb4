package protocol

import (
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/view"
)

// The encodings of records have moved to the packages of the encoded types.

// Deprecated: Use [image.Decoder].
type Decoder = image.Decoder

// Deprecated: Use [image.ErrRecordFormat].
var ErrRecordFormat = image.ErrRecordFormat

// Deprecated: Use [image.AppendRecord].
func AppendRecord(dst []byte, rec image.Record) []byte { return image.AppendRecord(dst, rec) }

// Deprecated: Use [image.DecodeRecord].
func DecodeRecord(b []byte) (image.Record, error) { return image.DecodeRecord(b) }

// Deprecated: Use [image.AppendKey].
func AppendKey(dst []byte, key image.Key) []byte { return image.AppendKey(dst, key) }

// Deprecated: Use [image.DecodeKey].
func DecodeKey(b []byte) (image.Key, error) { return image.DecodeKey(b) }

// Deprecated: The record of the views is internal to the daemon.
var ViewsKey = view.CopyKey

// Deprecated: The record of the views is internal to the daemon.
func IsViews(record []byte) bool { return view.IsRecord(record) }

// Deprecated: The record of the views is internal to the daemon.
func AppendViews(dst []byte, im *view.Image) []byte { return view.Append(dst, im) }

// Deprecated: The record of the views is internal to the daemon.
func DecodeViews(b []byte) (*view.Image, error) { return view.Decode(b) }

// Deprecated: The record of the views is internal to the daemon.
func IsViewsOfGroups(record []byte) bool { return view.ConcernsGroups(record) }

// Deprecated: The record of the nodes is internal to the daemon.
var NodesKey = nodes.CopyKey

// Deprecated: The record of the nodes is internal to the daemon.
func IsNodes(record []byte) bool { return nodes.IsRecord(record) }

// Deprecated: The record of the nodes is internal to the daemon.
func AppendNodes(dst []byte, im *nodes.Image) []byte { return nodes.Append(dst, im) }

// Deprecated: The record of the nodes is internal to the daemon.
func DecodeNodes(b []byte) (*nodes.Image, error) { return nodes.Decode(b) }
