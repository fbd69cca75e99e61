using Grid.Harness.Bench;
using Grid.Harness.Bench.Peers;
using Xunit;

namespace Grid.Tests.Harness;

/// <summary>How <c>grid bench peers</c> spreads a row's calls over clients and over time.</summary>
public sealed class PeerRunnerTests
{
    [Theory]
    [InlineData("get-10x25", 10, 25)]
    [InlineData("get-50x1", 50, 1)]
    [InlineData("get-steady", 20, 10)]
    public async Task Each_client_has_its_own_callers(string name, int clients, int callers)
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        PeersRow row = PeersRow.All.Single(known => known.Name == name);
        FakeServer server = new();
        Peer peer = new("fake", null, [row.Setup], (_, _, _) => Task.FromResult<IPeerServer>(server), UsesJit: false);
        await using PeerRunner runner = new(new PeersOptions { Keys = 10 }, peer);
        await runner.StartAsync(row.Setup, [row], cancellation);

        await runner.MeasureAsync(row, PeersOptions.MinDuration, cancellation);

        Assert.Equal(Enumerable.Repeat(callers, clients), server.Clients.Select(static client => client.Callers.Count));
        Assert.Equal(clients * callers, server.Clients.SelectMany(static client => client.Callers).Distinct().Count());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_keys_of_a_set_many_are_consecutive_unless_the_row_scatters_them(bool scatters)
    {
        LoadCaller caller = new(new LoadBenchOptions { ScattersKeys = scatters }, new byte[1000], number: 0);
        int[] keys = [.. caller.RandomEntries().ToArray().Select(static entry => int.Parse(entry.Key.Span["key:".Length..], provider: null))];
        Assert.Equal(!scatters, keys.SequenceEqual(Enumerable.Range(keys[0], 100)));
    }

    [Fact]
    public void Scheduled_calls_are_evenly_spaced()
    {
        CallSchedule schedule = new(CallsPerSecond: 10_000, Callers: 200);
        IEnumerable<TimeSpan> due = Enumerable.Range(0, 200).SelectMany(caller => Enumerable.Range(0, 50).Select(call => schedule.DueAt(caller, call)));
        Assert.Equal(Enumerable.Range(0, 10_000).Select(static i => TimeSpan.FromMicroseconds(i * 100L)), due.Order());
    }

    private sealed class FakeServer : IPeerServer
    {
        public FakeClient[] Clients { get; private set; } = [];

        public string Version => "1";

        public IReadOnlyList<int> Processes => [Environment.ProcessId];

        public Task<ILoadStore> ConnectAsync(int clients, CancellationToken cancellation)
        {
            Clients = [.. Enumerable.Range(0, clients).Select(static _ => new FakeClient())];
            return Task.FromResult<ILoadStore>(new ClientGroup([.. Clients]));
        }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }

    private sealed class FakeClient : ILoadStore
    {
        public HashSet<int> Callers { get; } = [];

        public async ValueTask<LoadOutcome> CallAsync(LoadOperation operation, LoadCaller caller)
        {
            lock (Callers)
                Callers.Add(caller.Number);
            await Task.Delay(1);
            return new(1, 0, 0);
        }

        public ValueTask FillAsync(LoadCaller caller, int first, int count, CancellationToken cancellation) => ValueTask.CompletedTask;
    }
}
