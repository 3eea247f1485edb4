package main

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// maxShownKey bounds a key in text output, in characters or, if it is binary, bytes. JSON has all of it.
const maxShownKey = 80

func setKey(k *laneconfig.ParkedKey, key []byte) {
	k.NullKey, k.KeyHex = key == nil, hex.EncodeToString(key)
	if utf8.Valid(key) {
		k.Key = string(key)
	}
}

// quotedKey returns a key in quotes if it is printable text, and otherwise as the value of --key-hex.
func quotedKey(key []byte) string {
	if key == nil {
		return "null"
	}
	text, length := fmt.Sprintf("%.*q", maxShownKey, key), utf8.RuneCount(key)
	if !utf8.Valid(key) || strings.ContainsFunc(string(key), func(r rune) bool { return !strconv.IsPrint(r) }) {
		text, length = fmt.Sprintf("hex:%.*x", maxShownKey, key), len(key)
	}
	if length > maxShownKey {
		text += "..."
	}
	return text
}

func (a *app) printKeys(c *keyClient, list *laneconfig.Keys, text string) error {
	if c.flags.output == formatJSON {
		return a.printJSON(list)
	}
	_, err := fmt.Fprintln(a.stdout, text)
	return err
}

// printParked prints a table of parked keys, and each of their notes once. Slots only stand in for keys that cannot be shown.
func (a *app) printParked(keys []laneconfig.ParkedKey, withKeys bool) error {
	t := table{heading: []string{"TOPIC", "PARTITION", "OFFSET", "BAD-OFFSET", "SLOT", "CAUSE", "STATE", "SINCE", "WAITING", "LOST", "RETENTION"}}
	if withKeys {
		t.heading = append(t.heading, "KEY")
	}
	withSlots := !withKeys || slices.ContainsFunc(keys, func(k laneconfig.ParkedKey) bool { return k.KeyError != "" })
	var notes []string
	for i := range keys {
		k := &keys[i]
		t.add(parkedRow(k)[:len(t.heading)]...)
		if k.KeyError != "" {
			notes = append(notes, prefixed("note: ", "a key is not shown: "+k.KeyError)+"\n")
		}
		if text := retryText(k.Retry); text != "" {
			name := "the key " + keyCell(k)
			if withSlots {
				name = "slot " + k.SlotHex
			}
			notes = append(notes, prefixed("note: ", fmt.Sprintf("%s of %s/%d %s", name, k.Topic, k.Partition, text))+"\n")
		}
		if k.RetentionNote != "" {
			notes = append(notes, prefixed("note: ", "retention of "+k.Topic+": "+k.RetentionNote)+"\n")
		}
	}
	if !withSlots {
		t.drop("SLOT")
	}
	if err := a.printTable(&t); err != nil {
		return err
	}
	slices.Sort(notes)
	_, err := fmt.Fprint(a.stdout, strings.Join(slices.Compact(notes), ""))
	return err
}

// retryText says what the policy for bad records does next with a key; "" if its row says enough.
func retryText(r *laneconfig.KeyRetry) string {
	switch {
	case r == nil:
		return ""
	case r.Withheld != "":
		return "has failed every retry, and stays parked: " + r.Withheld
	case r.Next != nil:
		return fmt.Sprintf("gets retry %d of %d from %s", r.Failures+1, r.Retries, timeText(r.Next))
	case r.State == string(image.RetryNever):
		return "is not retried, because of keys park --no-retry"
	}
	return ""
}

func parkedRow(k *laneconfig.ParkedKey) []any {
	offset := func(n int64) any {
		if n < 0 {
			return ""
		}
		return n
	}
	state, waiting := "parked", optional(k.WaitingRecords)
	switch {
	case k.Retry != nil && k.Retry.State == string(image.RetryRunning):
		state = k.Retry.State
	case k.Delivering:
		state = "delivering"
	case k.Revoking:
		state = "revoking"
	}
	if k.Estimated {
		waiting = "~" + waiting
	}
	retention := ""
	if k.RetentionSeconds != nil {
		retention = (time.Duration(*k.RetentionSeconds) * time.Second).String()
	}
	return []any{k.Topic, k.Partition, offset(k.Offset), offset(k.BadOffset), k.SlotHex, k.Cause, state, timeText(&k.Since), waiting, k.LostRecords, retention, keyCell(k)}
}

func keyCell(k *laneconfig.ParkedKey) string {
	key, _ := hex.AppendDecode([]byte{}, []byte(k.KeyHex)) // setKey has encoded it
	switch {
	case k.KeyError != "":
		return "?"
	case k.NullKey:
		key = nil
	}
	return quotedKey(key)
}
