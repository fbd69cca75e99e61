using System.Diagnostics;
using System.Threading.RateLimiting;
using Medallion.Threading.Redis;
using RedisRateLimiting;
using RedLockNet;
using RedLockNet.SERedis;
using RedLockNet.SERedis.Configuration;
using StackExchange.Redis;
using Xunit;

namespace Grid.Cluster.Tests.Libraries;

/// <summary>Scenarios for the Redis client, and for locks and rate limiters on it.</summary>
internal static class ClientScenarios
{
    public static async Task StackExchangeAsync(LibraryRun run)
    {
        await using ConnectionMultiplexer redis = await run.ConnectAsync();
        ConfigurationOptions older = run.Options();
        older.Protocol = RedisProtocol.Resp2;
        await using ConnectionMultiplexer resp2 = await ConnectionMultiplexer.ConnectAsync(older);
        (IDatabase db, RedisKey counter, RedisKey queue) = (redis.GetDatabase(), $"{run.Tag}counter", $"{run.Tag}queue");
        ChannelMessageQueue news = await resp2.GetSubscriber().SubscribeAsync(RedisChannel.Pattern("news.*"));
        RedisKey[] keys = [.. Enumerable.Range(0, 20).Select(n => (RedisKey)$"spread:{n}")];
        await db.StringSetAsync([.. keys.Select(key => KeyValuePair.Create(key, (RedisValue)key.ToString()))]);
        Assert.True(await db.LockTakeAsync($"{run.Tag}lock", "mine", LibraryRun.Long));

        // Writes are in flight during the kill, and each must apply exactly once.
        const string Script = "local n = redis.call('incr', KEYS[1]) redis.call('rpush', KEYS[2], n) return n";
        long count = 0;
        Task killed = Task.CompletedTask;
        for (bool isLast = false; !isLast; killed = run.KillSiloAsync())
        {
            isLast = count > 0 && killed.IsCompleted;
            RedisResult[] results = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => db.ScriptEvaluateAsync(Script, [counter, queue])));
            Assert.All(results, result => Assert.Equal(++count, (long)result));
            await Task.WhenAny(killed, Task.Delay(10));
        }

        Assert.Equal(count, await resp2.GetDatabase().ListLengthAsync(queue));
        Assert.Equal(keys.Select(key => key.ToString()), (await db.StringGetAsync(keys)).Select(value => value.ToString()));
        Assert.Equal(keys.Length, await redis.GetServers()[0].KeysAsync(pattern: "spread:*").CountAsync());
        Assert.False(await db.LockTakeAsync($"{run.Tag}lock", "other", LibraryRun.Long));
        Assert.True(await db.LockReleaseAsync($"{run.Tag}lock", "mine"));

        const string Announce = "redis.call('publish', 'news.script', ARGV[1]) return redis.call('incr', KEYS[1])";
        foreach (long expected in new[] { count - 1, count })
        {
            ITransaction transaction = db.CreateTransaction();
            transaction.AddCondition(Condition.StringEqual(counter, expected));
            Task<RedisResult> queued = transaction.ScriptEvaluateAsync(Announce, [counter], [expected]);
            Assert.Equal(expected == count, await transaction.ExecuteAsync());
            Assert.True(expected != count || (long)await queued == count + 1);
        }

        Assert.Equal(count + 2, (long)await db.ScriptEvaluateAsync(Announce, [counter], ["script"]));
        Assert.Equal(1, await redis.GetSubscriber().PublishAsync(RedisChannel.Literal("news.plain"), "plain"));
        Assert.Equal([$"{count}", "script", "plain"], await news.Take(3).Select(message => message.Message.ToString()).ToArrayAsync());
    }

    public static async Task RedLockAsync(LibraryRun run)
    {
        await using ConnectionMultiplexer redis = await run.ConnectAsync();
        using RedLockFactory locks = RedLockFactory.Create([new RedLockMultiplexer(redis)]);
        IRedLock held = await locks.CreateLockAsync(run.Tag, LibraryRun.Long);
        Assert.True(held.IsAcquired);

        await run.KillSiloAsync();

        await using (IRedLock second = await locks.CreateLockAsync(run.Tag, LibraryRun.Long))
            Assert.Equal(RedLockStatus.Conflicted, second.Status);
        await held.DisposeAsync();
        await using IRedLock next = await locks.CreateLockAsync(run.Tag, LibraryRun.Long);
        Assert.True(next.IsAcquired);
    }

    public static async Task DistributedLockAsync(LibraryRun run)
    {
        await using ConnectionMultiplexer redis = await run.ConnectAsync();
        RedisDistributedSynchronizationProvider locks = new(redis.GetDatabase(), options => options.Expiry(LibraryRun.Long));
        RedisDistributedLock mutex = locks.CreateLock($"{run.Tag}mutex");
        RedisDistributedSemaphore semaphore = locks.CreateSemaphore($"{run.Tag}semaphore", maxCount: 2);
        RedisDistributedReaderWriterLock shared = locks.CreateReaderWriterLock($"{run.Tag}shared");
        IAsyncDisposable[] held =
            [await mutex.AcquireAsync(), await semaphore.AcquireAsync(), await semaphore.AcquireAsync(), await shared.AcquireReadLockAsync()];

        await run.KillSiloAsync();

        Assert.Null(await mutex.TryAcquireAsync());
        Assert.Null(await semaphore.TryAcquireAsync());
        Assert.Null(await shared.TryAcquireWriteLockAsync());
        foreach (IAsyncDisposable handle in held)
            await handle.DisposeAsync();
        await (await mutex.AcquireAsync(Until.Limit)).DisposeAsync();
        await (await semaphore.AcquireAsync(Until.Limit)).DisposeAsync();
        await (await shared.AcquireWriteLockAsync(Until.Limit)).DisposeAsync();
    }

    public static async Task RateLimitingAsync(LibraryRun run)
    {
        await using ConnectionMultiplexer redis = await run.ConnectAsync();

        // The library puts the partition into a hash tag.
        (string partition, TimeSpan window) = (run.Tag[1..^1], LibraryRun.Long);
        Func<IConnectionMultiplexer> connect = () => redis;
        RateLimiter[] limiters =
        [
            new RedisFixedWindowRateLimiter<string>(partition, new() { ConnectionMultiplexerFactory = connect, PermitLimit = 2, Window = window }),
            new RedisSlidingWindowRateLimiter<string>(partition, new() { ConnectionMultiplexerFactory = connect, PermitLimit = 2, Window = window }),
            new RedisTokenBucketRateLimiter<string>(
                partition, new() { ConnectionMultiplexerFactory = connect, TokenLimit = 2, TokensPerPeriod = 1, ReplenishmentPeriod = window }),
            new RedisConcurrencyRateLimiter<string>(partition, new() { ConnectionMultiplexerFactory = connect, PermitLimit = 2 }),
        ];
        long began = Stopwatch.GetTimestamp();
        foreach (RateLimiter limiter in limiters)
            Assert.True((await limiter.AcquireAsync()).IsAcquired, limiter.GetType().Name);

        await run.KillSiloAsync();

        foreach (RateLimiter limiter in limiters)
        {
            Assert.True((await limiter.AcquireAsync()).IsAcquired, limiter.GetType().Name);
            bool exceedsLimit = (await limiter.AcquireAsync()).IsAcquired;

            // The concurrency limiter drops a permit after a fixed 60 s, counted in whole seconds. A slow machine can take that long.
            bool mayHaveExpired = limiter is RedisConcurrencyRateLimiter<string> && Stopwatch.GetElapsedTime(began) > TimeSpan.FromSeconds(59);
            Assert.True(!exceedsLimit || mayHaveExpired, limiter.GetType().Name);
            await limiter.DisposeAsync();
        }
    }
}
