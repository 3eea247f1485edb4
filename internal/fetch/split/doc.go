// Package split divides the record batches of a real partition among the virtual partitions of a view.
//
// A [Splitter] takes a record set as Kafka's Fetch answer has it and makes a [Share] for each sub-index that [view.Sub] knows: batches
// that keep the offsets, timestamps and producer of the batch that they come from, with those of its records that belong to the
// share, copied byte for byte. Nothing beyond a record's key is decoded. A batch of which a share has nothing is left out of it, so
// that its offsets have holes, as those of a compacted topic have.
//
// A batch is answered uncompressed unless it was compressed so well that this would multiply the traffic, or make a large share larger than the batch;
// then each share is compressed again with the codec of the batch, and never with another one, since not every client has every codec.
//
// The package holds no goroutine, clock or I/O.
package split
