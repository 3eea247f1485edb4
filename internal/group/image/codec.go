package image

import (
	"encoding/binary"
	"fmt"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/view"
)

// ErrRecordFormat means that a record was written by a newer release. A node must stop rather than skip it: it would no longer agree with
// the others.
var ErrRecordFormat = codec.ErrFormat

// reader adds the fields of group records to the common ones. Fields are in the order of the functions that append them.
type reader struct{ codec.Reader }

// AppendRecord appends the encoding of rec to dst.
func AppendRecord(dst []byte, rec Record) []byte {
	switch r := rec.(type) {
	case *OffsetCommit:
		if r.Reset {
			return appendOffsetCommit(append(dst, codec.Format, codec.KindOffsetReset), r)
		}
		return appendOffsetCommit(append(dst, codec.Format, codec.KindOffsetCommit), r)
	case *OffsetDelete:
		return appendOffsetDelete(append(dst, codec.Format, codec.KindOffsetDelete), r)
	case *GroupMeta:
		return appendGroupMeta(append(dst, codec.Format, codec.KindGroupMeta), r)
	case *GroupDelete:
		return codec.AppendString(append(dst, codec.Format, codec.KindGroupDelete), r.Group)
	case *Home:
		return appendHomeRecord(dst, r)
	case *ScaledApp:
		if r.Releases.IsZero() {
			return appendScaledApp(append(dst, codec.Format, codec.KindScaledApp), r)
		}
		return appendReleases(appendScaledApp(append(dst, codec.Format, codec.KindCheckedApp), r), r.Releases)
	case *Link:
		return appendLink(append(dst, codec.Format, codec.KindLink), r)
	case *OffsetAdopt:
		return appendOffsetCommit(append(dst, codec.Format, codec.KindOffsetAdopt), r.Commit())
	case *TopicUpsert:
		dst = codec.AppendString(append(dst, codec.Format, codec.KindTopicUpsert), r.Name)
		dst = append(dst, r.ID[:]...)
		return codec.AppendVarint(dst, int64(r.Partitions))
	case *TopicDrop:
		dst = codec.AppendString(append(dst, codec.Format, codec.KindTopicDrop), r.Name)
		return append(dst, r.ID[:]...)
	case *LaneOrder:
		return appendLaneOrder(append(dst, codec.Format, codec.KindLaneOrder), r)
	case *LaneDiff:
		if hasOrders(r.Numbered) {
			return appendOrders(appendLaneDiff(append(dst, codec.Format, codec.KindOrderedDiff), r.Diff), r.Numbered)
		}
		return appendLaneDiff(append(dst, codec.Format, codec.KindLaneDiff), r.Diff)
	case *LaneTable:
		if hasOrders(r.Numbered) {
			return appendOrders(appendExtendedTable(append(dst, codec.Format, codec.KindOrderedTable), r.Table), r.Numbered)
		}
		if r.Extended() {
			return appendExtendedTable(append(dst, codec.Format, codec.KindLaneTableExtended), r.Table)
		}
		return appendLaneTable(append(dst, codec.Format, codec.KindLaneTable), r.Table)
	case *LaneTrust:
		return appendLaneTrustRecord(dst, r)
	case *ParkUpdate:
		return appendParkRecord(dst, r)
	case *LaneLevel:
		return appendLaneLevel(append(dst, codec.Format, codec.KindLaneLevel), r)
	case *PauseUpdate:
		dst = codec.AppendString(append(dst, codec.Format, codec.KindPauseUpdate), r.Group)
		return appendPause(appendFlag(appendFlag(dst, r.Ends), r.Settles), &r.Pause)
	case *ViewStarts:
		return appendViewStarts(codec.AppendString(append(dst, codec.Format, codec.KindViewStarts), r.Group), r.Starts)
	case *PositionUpdate:
		return appendPositionUpdate(append(dst, codec.Format, codec.KindPositionUpdate), r)
	case *LaneSwitch:
		return appendLaneSwitch(dst, r)
	case *GroupImage:
		return appendTaggedImage(dst, r, sections)
	case *ConsumerUpdate:
		return appendConsumerUpdate(append(dst, codec.Format, codec.KindConsumerUpdate), r)
	case *StreamsUpdate:
		return appendStreamsUpdate(append(dst, codec.Format, codec.KindStreamsUpdate), r)
	case *RangeUpdate:
		return appendRangeUpdate(append(dst, codec.Format, codec.KindRangeUpdate), r)
	case *RangeCommit:
		return appendRangeCommit(append(dst, codec.Format, codec.KindRangeCommit), r)
	case *TxnStage:
		return appendRangeCommit(appendTxn(append(dst, codec.Format, codec.KindTxnStage), &r.Txn), &r.Commit)
	case *TxnEnd:
		return appendTxnEnd(append(dst, codec.Format, codec.KindTxnEnd), r)
	case *OffsetRest:
		if r.Reversible {
			return appendOffsetRest(append(dst, codec.Format, codec.KindAdvance, formMoves), r)
		}
		if r.Set {
			return appendOffsetRest(append(dst, codec.Format, codec.KindOffsetSet), r)
		}
		return appendOffsetRest(append(dst, codec.Format, codec.KindOffsetRest), r)
	}
	panic(fmt.Sprintf("cannot encode %T", rec))
}

// appendUntaggedImage appends a group without its tagged sections.
func appendUntaggedImage(dst []byte, r *GroupImage) []byte {
	if r.hasAdvances() {
		return appendAdvancedImage(append(dst, codec.Format, codec.KindAdvance, formImage), r)
	}
	return appendImage(dst, r)
}

// appendImage appends a group without its advances, as the oldest kind that can hold it.
func appendImage(dst []byte, r *GroupImage) []byte {
	if r.hasParks() {
		return appendParks(appendUnparkedImage(append(dst, codec.Format, codec.KindParkImage), r), r)
	}
	return appendUnparkedImage(dst, r)
}

// appendUnparkedImage is appendImage without the parks.
func appendUnparkedImage(dst []byte, r *GroupImage) []byte {
	if r.hasLaneCommits() {
		return appendLaneCommits(appendBareImage(append(dst, codec.Format, codec.KindLaneCommitImage), r), r)
	}
	return appendBareImage(dst, r)
}

// appendBareImage is appendUnparkedImage without the verbatim commits of lanes.
func appendBareImage(dst []byte, r *GroupImage) []byte {
	if r.Streams != nil {
		return appendStreamsImage(append(dst, codec.Format, codec.KindStreamsImage), r)
	}
	if r.Shared.isSplit() {
		return appendSplitImage(append(dst, codec.Format, codec.KindSplitImage), r)
	}
	if r.Consumers != nil {
		return appendConsumers(appendStagedImage(append(dst, codec.Format, codec.KindConsumerImage), r), r.Consumers)
	}
	if len(r.Staged) > 0 {
		return appendStagedImage(append(dst, codec.Format, codec.KindStagedImage), r)
	}
	if r.Shared != nil {
		dst = appendGroupImage(append(dst, codec.Format, codec.KindRangeImage), r)
		return appendRangeImage(dst, r.Shared)
	}
	return appendGroupImage(append(dst, codec.Format, codec.KindGroupImage), r)
}

// DecodeRecord is the inverse of [AppendRecord]; the record shares no memory with b. An error wraps [ErrRecordFormat] for a format or kind
// that this release does not know, and otherwise means damaged bytes.
func DecodeRecord(b []byte) (Record, error) {
	var d Decoder
	return d.decode(b, nil)
}

// Decoder decodes many records, and interns their names to save allocations. It is not safe for concurrent use.
type Decoder struct{ names codec.Interner }

// Decode is [DecodeRecord], except that strings may be shared with records decoded before.
func (d *Decoder) Decode(b []byte) (Record, error) { return d.decode(b, &d.names) }

func (d *Decoder) decode(b []byte, names *codec.Interner) (Record, error) {
	r := reader{codec.Reader{Src: b, Names: names}}
	if f := r.Byte(); r.Err == nil && f != codec.Format {
		return nil, fmt.Errorf("%w: format %d, known is %d", ErrRecordFormat, f, codec.Format)
	}
	kind := r.Byte()
	if r.Err != nil {
		return nil, fmt.Errorf("cannot decode a record of %d bytes: %w", len(b), r.Err)
	}
	if view.ConcernsGroups(b) {
		return decodeViews(b)
	}
	var rec Record
	switch kind {
	case codec.KindOffsetCommit, codec.KindOffsetReset:
		c := readOffsetCommit(&r)
		c.Reset = kind == codec.KindOffsetReset
		rec = c
	case codec.KindOffsetDelete:
		rec = readOffsetDelete(&r)
	case codec.KindGroupMeta:
		m := new(GroupMeta)
		readGroupMeta(&r, m)
		rec = m
	case codec.KindGroupDelete:
		rec = &GroupDelete{Group: r.Name()}
	case codec.KindHome:
		rec = readHome(&r)
	case codec.KindMarkedHome:
		rec = readMarkedHome(&r)
	case codec.KindScaledApp:
		rec = readScaledApp(&r)
	case codec.KindCheckedApp:
		rec = readCheckedApp(&r)
	case codec.KindLink:
		rec = readLink(&r)
	case codec.KindOffsetAdopt:
		rec = readOffsetAdopt(&r)
	case codec.KindTopicUpsert:
		rec = &TopicUpsert{Name: r.Name(), ID: r.ID(), Partitions: r.Int32()}
	case codec.KindTopicDrop:
		rec = &TopicDrop{Name: r.Name(), ID: r.ID()}
	case codec.KindRangeUpdate:
		rec = readRangeUpdate(&r)
	case codec.KindRangeCommit:
		rec = readRangeCommit(&r)
	case codec.KindTxnStage:
		rec = &TxnStage{Txn: readTxn(&r), Commit: *readRangeCommit(&r)}
	case codec.KindTxnEnd:
		rec = readTxnEnd(&r)
	case codec.KindConsumerUpdate:
		rec = readConsumerUpdate(&r)
	case codec.KindStreamsUpdate:
		rec = withCopy(&r, readStreamsUpdate)
	case codec.KindLaneDiff:
		rec = &LaneDiff{readLaneDiff(&r)}
	case codec.KindLaneOrder:
		rec = readLaneOrder(&r)
	case codec.KindOrderedDiff:
		d := readLaneDiff(&r)
		r.orders(d.Numbered)
		rec = &LaneDiff{d}
	case codec.KindOrderedTable:
		t := readExtendedTable(&r)
		r.orders(t.Numbered)
		rec = t
	case codec.KindLaneTableExtended:
		rec = readExtendedTable(&r)
	case codec.KindLaneTable:
		rec = readLaneTable(&r)
	case codec.KindLaneSwitch:
		rec = readLaneSwitch(&r)
	case codec.KindLaneTrust:
		rec = readLaneTrust(&r)
	case codec.KindLaneTrustStarts:
		rec = readLaneTrustStarts(&r, false)
	case codec.KindToldTrust:
		rec = readLaneTrustStarts(&r, true)
	case codec.KindLaneOptions, codec.KindParkOptions, codec.KindLevelSwitch, codec.KindSwitchV2:
		rec = readLaneOptions(&r, kind)
	case codec.KindParkUpdate:
		rec = readParkUpdate(&r, OpDeliver)
	case codec.KindRetryUpdate:
		rec = readRetryUpdate(&r)
	case codec.KindOffsetRest, codec.KindOffsetSet:
		rec = readOffsetRest(&r, kind)
	case codec.KindAdvance:
		rec = readAdvanceRecord(&r)
	case codec.KindLaneLevel:
		rec = readLaneLevel(&r)
	case codec.KindPauseUpdate:
		rec = &PauseUpdate{Group: r.Name(), Ends: r.flag(), Settles: r.flag(), Pause: readPause(&r)}
	case codec.KindViewStarts:
		rec = &ViewStarts{Group: r.Name(), Starts: readViewStarts(&r)}
	case codec.KindPositionUpdate:
		rec = readPositionUpdate(&r)
	case codec.KindTaggedImage:
		rec = readTaggedImage(&r, sections)
	default:
		g := readImage(&r, kind)
		if g == nil {
			return nil, fmt.Errorf("%w: kind %d", ErrRecordFormat, kind)
		}
		rec = g
	}
	if r.Err == nil && len(r.Src) > 0 {
		r.Err = codec.ErrTrailing
	}
	if r.Err != nil {
		return nil, fmt.Errorf("cannot decode a record of kind %d and %d bytes: %w", kind, len(b), r.Err)
	}
	return rec, nil
}

// readImage reads the fields that [appendImage] has written; nil if it writes no such kind.
func readImage(r *reader, kind byte) *GroupImage {
	switch kind {
	case codec.KindGroupImage:
		return readGroupImage(r)
	case codec.KindRangeImage:
		g := readGroupImage(r)
		g.Shared = readRangeImage(r)
		return g
	case codec.KindStagedImage:
		return readStagedImage(r)
	case codec.KindConsumerImage:
		return readConsumerImage(r)
	case codec.KindStreamsImage:
		return withCopy(r, readStreamsImage)
	case codec.KindSplitImage:
		return readSplitImage(r)
	case codec.KindLaneCommitImage:
		return readLaneCommitImage(r)
	case codec.KindParkImage:
		return readParkImage(r)
	}
	return nil
}

// AppendKey appends the encoding of a key of the materialised copy: its kind and its name. Byte order is the order of keys.
func AppendKey(dst []byte, key Key) []byte {
	return append(append(dst, byte(key.Kind)), key.Name...)
}

// DecodeKey is the inverse of [AppendKey].
func DecodeKey(b []byte) (Key, error) {
	if len(b) == 0 {
		return Key{}, fmt.Errorf("cannot decode a key: %w", codec.ErrShort)
	}
	switch k := KeyKind(b[0]); k {
	case KindGroup, KindTopic, KindLink, KindLaneTable, KindLaneSwitch, KindLaneTrust, KindHome, KindScaledApp:
		return Key{Kind: k, Name: string(b[1:])}, nil
	default:
		return Key{}, fmt.Errorf("a key has the kind %d, which this release does not know", b[0])
	}
}

// The flag bits of an OffsetCommit record and of a stored offset.
const (
	flagSimple = 1 << iota // Precondition.Simple
	flagExpire             // an expire time follows the commit time
	flagID                 // topic: an id follows the name
)

func appendGroupMeta(dst []byte, m *GroupMeta) []byte {
	dst = codec.AppendString(dst, m.Group)
	dst = binary.AppendUvarint(dst, m.Sequence)
	dst = append(dst, byte(m.Phase))
	dst = codec.AppendVarint(dst, int64(m.Generation))
	dst = codec.AppendString(dst, m.ProtocolType)
	dst = codec.AppendString(dst, m.Protocol)
	dst = codec.AppendString(dst, m.Leader)
	dst = codec.AppendVarint(dst, m.StateTime)
	dst = binary.AppendUvarint(dst, uint64(len(m.Members)))
	for i := range m.Members {
		dst = appendMember(dst, &m.Members[i])
	}
	return dst
}

func appendMember(dst []byte, m *MemberImage) []byte {
	dst = codec.AppendString(dst, m.MemberID)
	dst = codec.AppendStringPtr(dst, m.InstanceID)
	dst = codec.AppendString(dst, m.Client.ID)
	dst = codec.AppendString(dst, m.Client.Host)
	dst = codec.AppendVarint(dst, int64(m.SessionTimeout))
	dst = codec.AppendVarint(dst, int64(m.RebalanceTimeout))
	dst = binary.AppendUvarint(dst, uint64(len(m.Protocols)))
	for _, p := range m.Protocols {
		dst = codec.AppendString(dst, p.Name)
		dst = codec.AppendBytes(dst, p.Metadata)
	}
	return codec.AppendBytes(dst, m.Assignment)
}

func readGroupMeta(r *reader, m *GroupMeta) {
	m.Group = r.Name()
	m.Sequence = r.Uvarint()
	m.Phase = Phase(r.Byte())
	if m.Phase > PhaseStable {
		r.Fail(codec.ErrRange)
	}
	m.Generation = r.Int32()
	m.ProtocolType = r.Name()
	m.Protocol = r.Name()
	m.Leader = r.Name()
	m.StateTime = r.Varint()
	if n := r.Count(8); n > 0 {
		m.Members = make([]MemberImage, n)
	}
	for i := range m.Members {
		readMember(r, &m.Members[i])
	}
}

func readMember(r *reader, m *MemberImage) {
	m.MemberID = r.Name()
	m.InstanceID = r.NamePtr()
	m.Client.ID = r.Name()
	m.Client.Host = r.Name()
	m.SessionTimeout = r.Int32()
	m.RebalanceTimeout = r.Int32()
	if n := r.Count(2); n > 0 {
		m.Protocols = make([]Protocol, n)
	}
	for i := range m.Protocols {
		m.Protocols[i].Name = r.Name()
		m.Protocols[i].Metadata = r.Bytes()
	}
	m.Assignment = r.Bytes()
}
