using System.Text;
using Grid.Cluster.Tests.Resp.Differential;
using Grid.Core.Tests.Commands.Differential;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Commands.Shards;

/// <summary>Generated commands, alone and in batches, give the same replies and data over three stores as on one.</summary>
public sealed class ShardEquivalenceTests
{
    private static readonly string[] Keys = [.. "shltz".SelectMany(static type => new[] { $"{type}0", $"{type}1", $"{type}2" }), "lex", "ordered"];

    [Theory]
    [InlineData(1, 12, 1500)]
    [InlineData(2, 12, 1500)]
    [InlineData(3, 400, 800)]
    [InlineData(4, 1500, 500)]
    [InlineData(5, 1500, 500)]
    public void Commands_of_every_type(int seed, int members, int calls)
    {
        Random random = new(seed);
        CommandGenerator generator = new(random, members);
        using Pair pair = new(seed);
        for (int call = 0; call < calls; call++)
        {
            if (call % 100 == 0)
                Fill(pair, random, members);
            pair.Compare(Combine(random, () => random.Next(40) == 0 ? ["GRID.MOVE", Keys[random.Next(Keys.Length)], "other"] : generator.Next()));
            pair.CompareData(Keys[random.Next(Keys.Length)]);
        }

        Array.ForEach(Keys, pair.CompareData);
        Assert.True(members < 400 || pair.CallsInParts > calls / 20, $"Only {pair.CallsInParts} calls fetched collections in parts.");
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Stream_commands(int seed)
    {
        Random random = new(seed);
        StreamGenerator generator = new(random);
        generator.Reset();
        using Pair pair = new(seed, static (_, key) => key == "s0" ? 1 : 2);
        for (int call = 0; call < 1500; call++)
            pair.Compare(Combine(random, generator.Next));
        pair.CompareData("s0");
        pair.CompareData("s1");
        Assert.InRange(pair.CallsInParts, 100, int.MaxValue);
    }

    /// <summary>Returns one command, or a batch in which later commands read the writes of earlier ones.</summary>
    private static string[] Combine(Random random, Func<string[]> next) => random.Next(2) == 0
        ? next()
        :
        [
            "GRID.BATCH", random.Next(8) == 0 ? "ATOMIC" : "MULTI", "0",
            .. Enumerable.Range(0, random.Next(2, 14))
                .SelectMany(_ => new[] { random.Next(30) == 0 ? "other" : "default", Encoding.Latin1.GetString(CommandRig.Encode(next())) }),
        ];

    /// <summary>Restores large values, because generated commands soon delete or replace them. Some items are too large to be neighbors.</summary>
    private static void Fill(Pair pair, Random random, int members)
    {
        string[] Members() => [.. Enumerable.Range(0, members).Select(_ => $"{(random.Next(2) == 0 ? "m" : "")}{random.Next(members / 2)}")];
        string Value(string usual) => random.Next(200) == 0 ? new string('v', 5000) : usual;
        pair.Compare(["DEL", .. Keys]);
        for (int i = 0; i < 3; i++)
        {
            pair.Compare(["SET", $"s{i}", new string('a', i == 0 ? members * 12 : i), "PX", $"{random.Next(1, 400)}"]);
            pair.Compare(["HSET", $"h{i}", .. Members().SelectMany(member => new[] { member, Value("1") })]);
            pair.Compare(["RPUSH", $"l{i}", .. Members().Select(Value)]);
            pair.Compare(["SADD", $"t{i}", .. Members()]);
            pair.Compare(["ZADD", $"z{i}", .. Members().SelectMany(member => new[] { $"{random.Next(-20, 20) / 4.0}", member })]);
        }

        pair.Compare(["PEXPIRE", Keys[random.Next(Keys.Length)], $"{random.Next(1, 100)}"]);
    }

    /// <summary>One store and three, with the same time and the same random choices.</summary>
    private sealed class Pair(int seed, Func<string, string, int>? shardOf = null) : IDisposable
    {
        private readonly CommandRig _single = new();
        private readonly ShardedRig _sharded =
            new(shardOf ?? ((keyspace, key) => (int)(KeyHash.Compute(Encoding.Latin1.GetBytes($"{seed}{keyspace}{key}")) % 3)));

        public int CallsInParts { get; private set; }

        public void Compare(string[] command)
        {
            _single.NowMs++;
            Array.ForEach(_sharded.Shards, shard => shard.NowMs = _single.NowMs);
            (string expected, string actual) = (_single.Run(command), _sharded.Run(command));
            if (expected != actual)
                Assert.Fail($"{string.Join(' ', command)}\none store:    {expected}\nthree stores: {actual}");
            Assert.Equal(0, _sharded.Conflicts);
            CallsInParts += _sharded.Rounds > 1 ? 1 : 0;
        }

        public void CompareData(string key)
        {
            foreach (string keyspace in new[] { "other", "default" })
            {
                CommandRig owner = _sharded.OwnerOf(key, keyspace);
                _single.Keyspace = owner.Keyspace = keyspace;
                Assert.Equal(_single.Run("DUMP", key), owner.Run("DUMP", key));
                Assert.Equal(_single.Run("PEXPIRETIME", key), owner.Run("PEXPIRETIME", key));
                owner.Keyspace = "default";
            }
        }

        public void Dispose()
        {
            _single.Dispose();
            _sharded.Dispose();
        }
    }
}
