// A kafkajs application that sends each record to the same partition number of the topic in its first argument.
'use strict'

const { writeSync } = require('node:fs')
const { createRequire } = require('node:module')

// The packages are installed outside of the source tree.
const { Kafka, logLevel } = createRequire(`${process.env.INTEROP_NODE}/package.json`)('kafkajs')
const [letters, bootstrap, topic, groupId] = process.argv.slice(2)

const kafka = new Kafka({ brokers: [bootstrap], connectionTimeout: 30000, logLevel: logLevel.NOTHING })
const producer = kafka.producer()
const consumer = kafka.consumer({ groupId, heartbeatInterval: 1000, sessionTimeout: 90000, maxWaitTimeInMs: 1000 })

/** @param {{batch: {partition: number, messages: {offset: string, key: Buffer}[]}}} payload */
async function eachBatch({ batch: { partition, messages } }) {
  await producer.send({ topic: letters, messages: messages.map((m) => ({ partition, value: m.offset })) }).catch(console.error)
  for (const m of messages) {
    writeSync(1, JSON.stringify({ event: 'record', topic, partition, offset: Number(m.offset), key: m.key.toString(), t: Date.now() * 1000 }) + '\n')
  }
}

async function main() {
  process.on('SIGTERM', () => consumer.disconnect().then(() => process.exit(0)))
  await producer.connect()
  await consumer.connect()
  await consumer.subscribe({ topics: [topic], fromBeginning: true })
  await consumer.run({ eachBatch })
}

main()
