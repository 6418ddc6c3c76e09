// rate-limiter-flexible on both clients: of many requests at once exactly as many pass as may.
'use strict';
const {RateLimiterRedis, BurstyRateLimiter} = require('rate-limiter-flexible');

module.exports = async ({ioredis, nodeRedis, assert}) => {
  const one = ioredis(), other = await nodeRedis({RESP: 2});
  const limiters = [
    new RateLimiterRedis({storeClient: one, keyPrefix: '{app}a', points: 10, duration: 100, blockDuration: 50}),
    new RateLimiterRedis({storeClient: other, useRedisPackage: true, keyPrefix: '{app}b', points: 10, duration: 100}),
    new BurstyRateLimiter(new RateLimiterRedis({storeClient: one, keyPrefix: '{app}c', points: 4, duration: 100}),
                          new RateLimiterRedis({storeClient: one, keyPrefix: '{app}d', points: 6, duration: 100})),
  ];

  return {
    async work(round) {
      for (const limiter of limiters) {
        const asked = await Promise.allSettled(Array.from({length: 30}, () => limiter.consume(`user:${round}`)));
        const refused = asked.filter((each) => each.status === 'rejected');

        for (const each of refused) if (each.reason instanceof Error) throw each.reason;
        assert.strictEqual(asked.length - refused.length, 10);
        assert(refused.every((each) => each.reason.msBeforeNext > 0), 'who is refused is told how long');
      }
      assert.strictEqual((await limiters[0].get('user:1')).remainingPoints, 0);
    },
    async stop() {
      one.disconnect();
      await other.close();
    },
  };
};
