// kafkajs consumers that pay for each batch; lane_clients.go describes the input and the output.
'use strict'

const { createRequire } = require('node:module')
const { createInterface } = require('node:readline')
const { setTimeout: sleep } = require('node:timers/promises')

// The argument is the directory in which kafkajs is installed.
const { Kafka, logLevel } = createRequire(`${process.argv[2]}/package.json`)('kafkajs')

const INDEX_DIGITS = 9

/** @type {{group: string, consumer: {disconnect(): Promise<void>}}[]} */
const members = []

/** @param {string[]} words */
async function consume([group, bootstrap, member, costMillis]) {
  const consumer = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).consumer({ groupId: group })
  members.push({ group, consumer })
  await consumer.connect()
  await consumer.subscribe({ topics: [group], fromBeginning: true })
  await consumer.run({
    /** @param {{batch: {partition: number, messages: {key: Buffer, value: Buffer}[]}}} payload */
    eachBatch: async ({ batch }) => {
      await sleep(Number(costMillis))
      const lines = batch.messages.map(({ key, value }) => {
        const now = process.hrtime.bigint()
        return `call ${group} ${member} ${batch.partition} ${Number(value.toString('ascii', 0, INDEX_DIGITS))} ${key} ${now} ${now}\n`
      })
      process.stdout.write(lines.join(''))
    },
  })
}

createInterface({ input: process.stdin })
  .on('line', line => {
    const [command, ...words] = line.split(' ')
    if (command === 'stop') members.filter(m => m.group === words[0]).forEach(m => m.consumer.disconnect())
    else consume(words)
  })
  .on('close', () => process.exit(0))
