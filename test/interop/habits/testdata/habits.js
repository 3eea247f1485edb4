// Applications on kafkajs. The first argument names the habit, and after an @ a client id.
'use strict'

const { writeSync } = require('node:fs')
const { createRequire } = require('node:module')
const { setTimeout: sleep } = require('node:timers/promises')

// The packages are installed outside of the source tree.
const { Kafka, logLevel } = createRequire(`${process.env.INTEROP_NODE}/package.json`)('kafkajs')
const [name, bootstrap, topic, groupId] = process.argv.slice(2)
const [habit, clientId] = name.split('@')

/**
 * @typedef {{offset: string, key: Buffer, timestamp: string}} Message
 * @typedef {{batch: {partition: number, messages: Message[]}, resolveOffset: (offset: string) => void, pause: () => () => void}} Batch
 */

const kafka = new Kafka({
  brokers: [bootstrap],
  clientId: habit === 'rewind' ? 'tool' : clientId,
  connectionTimeout: 30000,
  logLevel: logLevel.WARN,
  logCreator: () => (/** @type {{log: {message: string, error?: string}}} */ { log }) => console.error(log.message, log.error ?? ''),
})

/** @param {Record<string, string | number>} line */
function emit(line) {
  writeSync(1, JSON.stringify({ ...line, t: Date.now() * 1000 }) + '\n')
}

/** @param {number} partition @param {Message} message */
function handle(partition, message) {
  emit({ event: 'record', topic, partition, offset: Number(message.offset), key: message.key.toString() })
}

/** @param {object} handlers the argument of consumer.run */
async function consume(handlers) {
  const consumer = kafka.consumer({ groupId, heartbeatInterval: 1000, maxWaitTimeInMs: 1000 })
  consumer.on(consumer.events.CRASH, (/** @type {{payload: {restart: boolean}}} */ { payload }) => {
    if (!payload.restart) process.exit(1)
  })
  process.on('SIGTERM', () => consumer.disconnect().then(() => process.exit(0)))
  await consumer.connect()
  await consumer.subscribe({ topics: [topic], fromBeginning: true })
  await consumer.run(handlers)
}

/** A bulk insert takes the same time for any number of records. @param {Batch} payload */
async function insert({ batch }) {
  await sleep(3000)
  for (const message of batch.messages) handle(batch.partition, message)
}

/** A record is due three seconds after it was written. @param {Batch} payload */
async function handleDue({ batch, resolveOffset, pause }) {
  for (const message of batch.messages) {
    const wait = Number(message.timestamp) + 3000 - Date.now()
    if (wait > 0) {
      setTimeout(pause(), wait)
      return
    }
    handle(batch.partition, message)
    resolveOffset(message.offset)
  }
}

/** @type {Record<string, () => Promise<void>>} */
const habits = {
  plain: () => consume({ eachMessage: async (/** @type {{partition: number, message: Message}} */ m) => handle(m.partition, m.message) }),
  batch: () => consume({ eachBatch: insert }),
  delay: () => consume({ eachBatch: handleDue, eachBatchAutoResolve: false }),

  async rewind() {
    const admin = kafka.admin()
    await admin.connect()
    await admin.setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: '0' }] })
    process.exit(0)
  },

  async produce() {
    let stopped = false
    process.on('SIGTERM', () => (stopped = true))
    const producer = kafka.producer({ metadataMaxAge: 5000 })
    await producer.connect()
    for (let sent = 0; !stopped; await sleep(1000)) {
      await producer.send({ topic, messages: Array.from({ length: 16 }, (_, key) => ({ key: `k${key}`, value: `${groupId}:${sent++}` })) })
      emit({ event: 'acknowledged', offset: sent })
    }
    await producer.disconnect()
  },
}

habits[habit]()
