package image

import (
	"bytes"

	"github.com/coordinatord/coordinatord/internal/codec"
)

// Claim says which side's group is the original, and so what a deletion on the daemon means. The values are stored.
type Claim uint8

// The claims.
const (
	// ClaimUnstated is that of a link from v0.4.0 or earlier. It counts as ClaimFull.
	ClaimUnstated Claim = iota
	// ClaimFull makes Kafka's group the copy: the mirror may write and delete its offsets.
	ClaimFull
	// ClaimNone makes the daemon's group the copy, after an export, an import or a return. The mirror changes nothing.
	ClaimNone
	// ClaimCommits follows ClaimNone after a commit without a member: the mirror writes offsets, but deletes none.
	ClaimCommits
)

// DeletesAtKafka reports whether a deletion on the daemon is mirrored.
func (c Claim) DeletesAtKafka() bool { return c == ClaimUnstated || c == ClaimFull }

// SentIgnored in [LinkedPartition.Sent] marks an offset on Kafka that the group must not take although it has none: a client has
// deleted the group's own, for example. To earlier releases it means the same as -1.
const SentIgnored = -2

// LinkTerms is the part of a [Link] that decides which deletions count on the other side.
type LinkTerms struct {
	Claim Claim
	// CopiedCommit is the time of the group's newest commit when the claim became ClaimNone, in Unix milliseconds.
	CopiedCommit int64
	// RetainedSince is a time before which Kafka's retention of the mirror's offsets has not begun, in Unix milliseconds; 0: not known.
	RetainedSince int64
	// Confirmed is when the mirror last compared the link's offsets with both sides, in Unix milliseconds; 0: not known. The group had
	// reached them by then, and Kafka had deleted none. It takes the stored place of CopiedCommit, so it is 0 with ClaimNone.
	Confirmed int64 `json:",omitzero"`
}

// appendLinkTerms encodes terms like a topic without partitions, whose name begins with a zero byte. Earlier releases ignore such a
// topic; a new kind of record for each group would prevent a downgrade.
func appendLinkTerms(dst []byte, t LinkTerms) []byte {
	claimTime := t.Confirmed
	if t.Claim == ClaimNone {
		claimTime = t.CopiedCommit
	}
	name := codec.AppendVarint(codec.AppendVarint([]byte{0, byte(t.Claim)}, claimTime), t.RetainedSince)
	return append(codec.AppendString(dst, string(name)), 0)
}

// cutLinkTerms returns the terms at the start of src and the bytes after them, or zero terms and src.
func cutLinkTerms(src []byte) (LinkTerms, []byte) {
	r := codec.Reader{Src: src}
	r.Byte() // the length of the name and its zero byte, which the comparison checks
	r.Byte()
	t := LinkTerms{Claim: Claim(r.Byte()), Confirmed: r.Varint(), RetainedSince: r.Varint()}
	if t.Claim == ClaimNone {
		t.CopiedCommit, t.Confirmed = t.Confirmed, 0
	}
	if rest, ok := bytes.CutPrefix(src, appendLinkTerms(nil, t)); ok && t != (LinkTerms{}) {
		return t, rest
	}
	return LinkTerms{}, src
}
