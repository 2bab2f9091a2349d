const client = new (require("pg").Client)({ connectionString: process.env.URL });
client.connect().then(async () => {
  console.log((await client.query({ text: process.argv[2], rowMode: "array" })).rows[0][0]);
  await client.end();
});
