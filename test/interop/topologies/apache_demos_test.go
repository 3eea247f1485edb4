package topologies

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A demo is an application of org.apache.kafka:kafka-streams-examples, with the names that its code has.
type demo struct {
	class, id string
	inputs    []string
	sink      string
	brief     bool // it ends by itself after five seconds
	// round returns the input of a round, and adds its effect to the expected results.
	round func(round int, want results) []*kgo.Record
	fold  func(results, *kgo.Record) // adds a record of its output

	truths    []string // the flags that its operator adds if a refusal offers them
	obstacles []string // regular expressions for the true refusals that no flag may end
}

const (
	plaintext = "streams-plaintext-input"
	pageViews = "streams-pageview-input"
	profiles  = "streams-userprofile-input"
	sensor    = "iot-temperature"

	coveredByGrace = "--accept-late-records" // these windows have a grace period of a day
)

// A count by words under the keys of the lines reads other keys, and so does a punctuator that scans them.
var countsInAProcessor = []string{
	`processors of the application's own.*: (Process|KSTREAM-PROCESSOR-0000000001)\.`, `the store Counts has other keys than its input`,
}

var demos = []demo{
	{class: "pipe.PipeDemo", id: "streams-pipe", inputs: []string{plaintext}, sink: "streams-pipe-output", round: copies, fold: hashInOrder},
	{
		class: "wordcount.WordCountDemo", id: "streams-wordcount", inputs: []string{plaintext}, sink: "streams-wordcount-output", round: words,
		fold:   func(all results, r *kgo.Record) { all[string(r.Key)] = int64(binary.BigEndian.Uint64(r.Value)) },
		truths: []string{"--repartition=KSTREAM-AGGREGATE-STATE-STORE-0000000003=resize"},
	},
	{
		class: "wordcount.WordCountProcessorDemo", id: "streams-wordcount-processor", inputs: []string{plaintext}, sink: "streams-wordcount-processor-output",
		round: words, fold: lastNumber, obstacles: countsInAProcessor,
	},
	{
		class: "wordcount.WordCountTransformerDemo", id: "streams-wordcount-transformer", inputs: []string{plaintext}, sink: "streams-wordcount-processor-output",
		round: words, fold: lastNumber, obstacles: countsInAProcessor,
	},
	{
		class: "temperature.TemperatureDemo", id: "streams-temperature", inputs: []string{sensor}, sink: "iot-temperature-max", round: temperatures, fold: lastNumber,
		truths: []string{coveredByGrace, "--repartition=KSTREAM-REDUCE-STATE-STORE-0000000002=resize", "--store=KSTREAM-REDUCE-STATE-STORE-0000000002=window"},
	},
	{
		class: "pageview.PageViewTypedDemo", id: "streams-pageview-typed", inputs: []string{pageViews, profiles}, sink: "streams-pageviewstats-typed-output",
		round: visits, fold: lastRegionCount,
		truths: []string{coveredByGrace, "--repartition=KSTREAM-AGGREGATE-STATE-STORE-0000000006=resize", "--store=KSTREAM-AGGREGATE-STATE-STORE-0000000006=window"},
	},
	{
		class: "pageview.PageViewUntypedDemo", id: "streams-pageview-untyped", inputs: []string{pageViews, profiles}, sink: "streams-pageviewstats-untyped-output",
		brief: true, round: visits, fold: lastRegionCount,
		truths: []string{coveredByGrace, "--repartition=KSTREAM-AGGREGATE-STATE-STORE-0000000007=resize", "--store=KSTREAM-AGGREGATE-STATE-STORE-0000000007=window"},
	},
}

// demoEpoch is the beginning of a window of five seconds.
var demoEpoch = time.Now().Add(-time.Hour).Truncate(time.Minute)

// lines has every other line without a key, as from the console producer. The last is later, so that a punctuation follows it.
func lines(round int) (records []*kgo.Record) {
	for i := range 400 {
		record := &kgo.Record{
			Topic: plaintext, Value: fmt.Appendf(nil, "word%d word%d word%d", i%200, i*7%199, round*50+i%60), Timestamp: demoEpoch.Add(time.Duration(round) * time.Minute),
		}
		if i%2 == 0 {
			record.Key = fmt.Append(nil, "author-", i%80)
		}
		records = append(records, record)
	}
	records[len(records)-1].Timestamp = records[0].Timestamp.Add(30 * time.Second)
	return records
}

func copies(round int, want results) []*kgo.Record {
	records := lines(round)
	for _, record := range records {
		hashInOrder(want, record)
	}
	return records
}

// hashInOrder also has one entry for all records without a key.
func hashInOrder(all results, r *kgo.Record) {
	all[string(r.Key)] = int64(crc32.Update(uint32(all[string(r.Key)]), crc32.IEEETable, r.Value))
}

func words(round int, want results) []*kgo.Record {
	records := lines(round)
	for _, record := range records {
		for word := range strings.FieldsSeq(string(record.Value)) {
			want[word]++
		}
	}
	return records
}

func lastNumber(all results, r *kgo.Record) {
	all[string(r.Key)], _ = strconv.ParseInt(string(r.Value), 10, 64)
}

// temperatures returns to the same windows in each round, and raises the maximum of only some.
func temperatures(round int, want results) (records []*kgo.Record) {
	for i := range 500 {
		at, degrees := demoEpoch.Add(time.Duration(i)*time.Second), int64(21+(i/5*7+round*13)%30-i%5)
		records = append(records, &kgo.Record{Topic: sensor, Value: fmt.Append(nil, degrees), Timestamp: at})
		window := string(binary.BigEndian.AppendUint64([]byte("temp"), uint64(at.Truncate(5*time.Second).UnixMilli())))
		want[window] = max(want[window], degrees)
	}
	return records
}

// visits has the first seconds of 1970 as event times, because a later record would be in 604,800 windows. Only round 0 has profiles.
func visits(round int, want results) (records []*kgo.Record) {
	const users, known, regions = 100, 90, 12
	add := func(topic, user, format string, args ...any) {
		records = append(records, &kgo.Record{Topic: topic, Key: []byte(user), Value: fmt.Appendf(nil, format, args...)})
	}
	for i := range users {
		user, region, second := fmt.Sprint("user-", i), "UNKNOWN", 1+round+i%3
		if i < known {
			region = fmt.Sprint("region-", i%regions)
		}
		if i < known && round == 0 {
			add(profiles, user, `{"_t":"up","region":%q,"timestamp":0}`, region)
		}
		add(pageViews, user, `{"_t":"pv","user":%q,"page":"home","timestamp":%d}`, user, 1000*second)
		for start := range second + 1 {
			want[fmt.Sprint(region, " from ", 1000*start)]++
		}
	}
	return records
}

func lastRegionCount(all results, r *kgo.Record) {
	var result struct {
		Region      string
		Count       int64
		WindowStart int64
		Untyped     int64 `json:"window-start"`
	}
	_, _ = json.Unmarshal(r.Key, &result), json.Unmarshal(r.Value, &result) // what cannot be read shows as a difference
	all[fmt.Sprint(result.Region, " from ", result.WindowStart+result.Untyped)] = result.Count
}
