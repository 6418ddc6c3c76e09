// express-session with connect-redis: a site that counts how often somebody has come.
'use strict';
const http = require('http');
const session = require('express-session');
// The package exports only for `import`, which ignores NODE_PATH.
const {RedisStore} = require(`${process.env.NODE_PATH}/connect-redis/dist/connect-redis.js`);

module.exports = async ({nodeRedis, port, assert, until}) => {
  const client = await nodeRedis({RESP: 3}), here = port();
  const store = new RedisStore({client, prefix: '{app}visitor:', ttl: 1000});
  const handle = session({store, secret: 'keyboard', resave: false, saveUninitialized: false});
  const site = http.createServer((request, response) => handle(request, response, (error) => {
    if (error) {
      response.statusCode = 500;
      response.end(String(error));
    } else if (request.url === '/leave') {
      request.session.destroy(() => response.end('left'));
    } else {
      request.session.visits = (request.session.visits || 0) + 1;
      response.end(String(request.session.visits));
    }
  }));
  await new Promise((resolve) => site.listen(here, '127.0.0.1', resolve));

  let cookie = '';
  async function visit(page) {
    const answer = await fetch(`http://127.0.0.1:${here}${page}`, {headers: {cookie}});
    const text = await answer.text();

    if (answer.status !== 200) throw new Error(text);
    if (answer.headers.get('set-cookie')) cookie = answer.headers.get('set-cookie').split(';')[0];
    return text;
  }

  return {
    async work(round) {
      if (round === 1) {
        for (const count of ['1', '2', '3']) assert.strictEqual(await visit('/'), count);
        assert.strictEqual((await store.ids()).length, 1);
        return;
      }
      let count;
      await until(async () => (count = Number(await visit('/'))), 'the site answers');
      assert(count >= 4, `the session was forgotten: ${count}`);
      assert.strictEqual(await visit('/leave'), 'left');
      assert.strictEqual(await visit('/'), '1');
    },
    async stop() {
      site.closeAllConnections();
      site.close();
      await client.close();
    },
  };
};
