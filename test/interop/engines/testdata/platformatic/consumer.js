// One consumer of @platformatic/kafka. Its arguments are the directory with node_modules, and pairs NAME=VALUE; see program_test.go.
// It catches no error, so that any ends the process, and fails the row.
const { createRequire } = require("node:module");

const [modules, ...pairs] = process.argv.slice(2);
const { Consumer, stringDeserializers } = createRequire(`${modules}/`)("@platformatic/kafka");
const { job, instance, bootstrap, topic, mode } = Object.fromEntries(pairs.map((pair) => pair.split("=")));

async function main() {
  // The library has no default client id.
  const consumer = new Consumer({ groupId: job, clientId: "app", bootstrapBrokers: bootstrap.split(","), deserializers: stringDeserializers });
  const stream = await consumer.consume({ topics: [topic], ...(mode && { mode }) });
  stream.on("data", (m) => console.log(`record ${job}/${instance} ${m.partition} ${m.key} ${m.value}`));
  process.once("SIGTERM", async () => {
    await stream.close();
    await consumer.close();
    process.stdout.write("", () => process.exit(0));
  });
}

main();
