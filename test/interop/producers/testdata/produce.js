// Produces the lines KEY:VALUE of the standard input with kafkajs. Arguments: bootstrap, topic, client id, mode.
'use strict'

const path = require('path')
const { createRequire } = require('module')

// The packages are installed outside of the source tree.
const { Kafka, Partitioners, logLevel } = createRequire(path.join(process.env.INTEROP_NODE || __dirname, 'package.json'))('kafkajs')

/** @param {string[]} args */
async function main([bootstrap, topic, clientId, mode]) {
  const kafka = new Kafka({ brokers: [bootstrap], clientId, logLevel: logLevel.NOTHING, connectionTimeout: 30000 })
  const producer = kafka.producer({
    idempotent: mode === 'idempotent', maxInFlightRequests: 1, metadataMaxAge: 2000,
    createPartitioner: Partitioners.DefaultPartitioner, retry: { retries: 20 },
  })
  await producer.connect()
  let unfinished = ''
  for await (const chunk of process.stdin) {
    const lines = (unfinished + chunk).split('\n')
    unfinished = lines.pop() ?? ''
    await producer.send({ topic, messages: lines.map(line => line.split(':')).map(([key, value]) => ({ key, value })) })
  }
  await producer.disconnect()
}

main(process.argv.slice(2)).catch(failure => {
  console.error(failure)
  process.exit(1)
})
