using System.Text;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Transactions;
using Xunit;

namespace Grid.Cluster.Tests.Collections;

/// <summary>Tests that a trial repeats only few of a transaction's earlier writes, and yet has the right result.</summary>
public sealed class EnlistingTests : InProcessTest
{
    [Theory]
    [InlineData("RPUSH k #", ":#")]
    [InlineData("LPOP k", "+x")]
    [InlineData("ZPOPMAX k", "+x")]
    [InlineData("HSET k # v", ":1")]
    [InlineData("HSET k f #", ":0")]
    [InlineData("HINCRBY k f 1", ":#")]
    [InlineData("SADD k #", ":1")]
    [InlineData("ZADD k CH 1 #", ":1")]
    [InlineData("ZINCRBY k 1 m", ",#")]
    [InlineData("XADD k * f v", "$3\r\n1-1")]
    [InlineData("SET k #", "+OK")]
    [InlineData("SADD k# m", ":1")]
    public void The_trials_of_many_writes_take_linear_work(string template, string reply)
    {
        const int Count = 4000;
        List<RecordedCommand> commands = [];
        BufferedWrites writes = new(commands);
        long replayed = 0;
        long allocatedBefore = GC.GetAllocatedBytesForCurrentThread();
        for (int position = 0; position < Count; position++)
        {
            RecordedCommand write = Record(template.Replace("#", $"{position}", StringComparison.Ordinal).Split(' '));
            commands.Add(write);
            if (writes.Predict(write, position) is null)
                replayed += writes.Plan(write, position, [EntryName.Of(write.Keys[0])]).Count;
            writes.Learn(position, Encoding.ASCII.GetBytes(reply.Replace("#", $"{position + 1}", StringComparison.Ordinal) + "\r\n"));
        }

        Assert.InRange(replayed, 0, Count);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocatedBefore, 0, Count * 10_000L);
    }

    [Fact]
    public async Task Enlisted_operations_have_the_results_and_effects_of_direct_ones()
    {
        for (int seed = 0; seed < 30; seed++)
        {
            Collections direct = new(Grid.GetKeyspace($"direct{seed}"));
            Collections enlisted = new(Grid.GetKeyspace($"enlisted{seed}"));
            await RunAsync(direct, null, seed: 1000 + seed);
            await RunAsync(enlisted, null, seed: 1000 + seed);

            List<string> expected = await RunAsync(direct, null, seed);
            Assert.Equal(expected, await Grid.RunTransactionAsync(tx => RunAsync(enlisted, tx, seed)));
            Assert.Equal(await direct.DescribeAsync(), await enlisted.DescribeAsync());
        }
    }

    /// <summary>Runs series of similar operations. In a transaction, it only records some of the writes.</summary>
    private static async Task<List<string>> RunAsync(Collections all, IGridTransaction? tx, int seed)
    {
        Random random = new(seed);
        List<string> results = [];
        int kind = 0;
        for (int step = 0; step < 150; step++)
        {
            kind = random.Next(4) == 0 ? random.Next(26) : Math.Clamp(kind + random.Next(-1, 2), 0, 25);
            int a = random.Next(3);
            int b = random.Next(3);
            await (kind switch
            {
                0 => On(all.List, list => list.PushAsync(step, (ListEnd)(a % 2))),
                1 => On(all.List, list => list.PushManyAsync([step, -step])),
                2 or 3 => On(all.List, list => list.PopAsync(ListEnd.First)),
                4 or 5 => On(all.List, list => list.PopAsync(ListEnd.Last)),
                6 => On(all.List, list => list.MoveAsync(all.Other)),
                7 => On(all.Other, list => list.PushAsync(step)),
                8 => On(all.Hash, hash => hash.SetAsync(a, step)),
                9 => On(all.Hash, hash => hash.IncrementAsync(a)),
                10 => On(all.Hash, hash => hash.GetAsync(a)),
                11 => On(all.Hash, hash => hash.RemoveManyAsync([a, b])),
                12 => On(all.Hash, hash => hash.CountAsync()),
                13 => On(all.Hash, hash => hash.DeleteAsync()),
                14 => On(all.Set, set => set.AddManyAsync([a, b])),
                15 => On(all.Set, set => set.ContainsAsync(a)),
                16 => On(all.Set, set => set.RemoveAsync(a)),
                17 => On(all.Sorted, set => set.AddAsync(a, b, b == 0 ? ScoreConditions.None : ScoreConditions.Greater)),
                18 => On(all.Sorted, set => set.IncrementAsync(a, 0.1)),
                19 => On(all.Sorted, set => set.GetScoreAsync(a)),
                20 => On(all.Sorted, set => set.RemoveAsync(a)),
                21 => On(all.Sorted, set => set.AddAsync(step, step % 7)),
                22 => On(all.Sorted, set => set.PopAsync()),
                23 => On(all.Sorted, set => set.PopAsync(highest: true)),
                _ => On(all.Stream, stream => stream.AppendAsync(step)),
            });
        }

        return results;

        async Task On<TCollection, TResult>(TCollection collection, Func<TCollection, ValueTask<TResult>> operation)
            where TCollection : GridCollection
        {
            bool isBlind = random.Next(4) == 0;
            if (isBlind && tx is not null)
                tx.Add(collection, operation);
            else if (await operation(tx is null ? collection : tx.Enlist(collection)) is var result && !isBlind)
                results.Add($"{kind}: {result}");
        }
    }

    private RecordedCommand Record(string[] words)
    {
        using CommandBuilder command = CommandBuilder.Start(Encoding.ASCII.GetBytes(words[0]));
        foreach (string word in words[1..])
            command.Add(word);
        return RecordedCommand.Of(
            ClusterChannel.Of(Keys), CommandEffect.Write, new GridKey(words[1]).Span, command, RecordedCommand.IgnoreReply);
    }

    private sealed class Collections(IKeyspace keyspace)
    {
        public GridList<int> List { get; } = keyspace.GetList<int>("list");

        public GridList<int> Other { get; } = keyspace.GetList<int>("other");

        public GridHash<int, long> Hash { get; } = keyspace.GetHash<int, long>("hash");

        public GridSet<int> Set { get; } = keyspace.GetSet<int>("set");

        public GridSortedSet<int> Sorted { get; } = keyspace.GetSortedSet<int>("sorted");

        public GridStream<int> Stream { get; } = keyspace.GetStream<int>("stream");

        public async Task<string[]> DescribeAsync() =>
        [
            string.Join(' ', await List.RangeAsync()),
            string.Join(' ', await Other.RangeAsync()),
            string.Join(' ', await Hash.GetManyAsync([0, 1, 2])),
            string.Join(' ', await Set.ContainsManyAsync([0, 1, 2])),
            string.Join(' ', await Sorted.RangeByRankAsync()),
            $"{await Stream.CountAsync()}",
        ];
    }
}
