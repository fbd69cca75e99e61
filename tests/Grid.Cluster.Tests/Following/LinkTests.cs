using System.Text;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Replication;
using Grid.Following.Links;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Silo.Keyspaces;
using Microsoft.Extensions.DependencyInjection;
using Orleans.TestingHost;
using Xunit;
using FollowLink = Grid.Following.Links.FollowLink;

namespace Grid.Cluster.Tests.Following;

/// <summary>Tests a link from its creation to its promotion, with a source whose stream the test controls.</summary>
public sealed class LinkTests
{
    private const string Followed = "followed";
    private const string Password = "hunter2";
    private const int Counters = 8;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_link_survives_the_loss_of_its_silo_and_is_promoted()
    {
        CountingSource source = new();
        await using GridCluster cluster = await GridCluster.StartAsync(
            3, GridCluster.Small(4), probeMs: GridCluster.QuickProbeMs, services: services => services.AddSingleton<IFollowSource>(source));
        await cluster.UntilHealthyAsync(copies: 2);
        (IFollowGrain links, IKeyspace<string, long> data) = Connect(cluster, cluster.Silos[0]);
        await data.SetAsync("old", 1, cancellationToken: Token);

        Assert.Contains("--replace", Assert.Single((await links.FollowAsync(Request(replace: false))).Problems));
        Assert.Empty((await links.FollowAsync(Request(replace: true))).Problems);
        await AssertRejectedAsync("LOADING", async () => await data.GetAsync("old", cancellationToken: Token));
        await AssertRejectedAsync("LOADING", async () => await data.GetAsync("old", new() { ReadMode = ReadMode.Local }, Token));
        await Assert.ThrowsAsync<GridException>(() => links.PromoteLinkAsync(FollowRequest.DefaultName, new PromoteRequest { Force = true }));

        // The source's error quotes the password. A runner that takes two seconds to report its status causes another error.
        FollowStatus status = await UntilAsync(links, static link => link.Error?.Contains("not accepted", StringComparison.Ordinal) == true);
        Assert.Equal(("counting://source", "*** was not accepted."), (status.Source, status.Error));
        source.IsUp = true;
        status = await UntilAsync(links, static link => link.State == FollowState.Streaming);
        Assert.False(await data.ExistsAsync("old", cancellationToken: Token));
        await AssertRejectedAsync("READONLY", async () => await data.SetAsync("0", 1, cancellationToken: Token));

        // The credentials are stored encrypted, and those that 0.3.0 has left in plain text are encrypted in the background.
        ClusterKeyspaces store = cluster.ServicesOf(cluster.Silos[0]).GetRequiredService<ClusterKeyspaces>();
        Assert.DoesNotContain(Password, Assert.Single(store.State.FindLink(status.Name)!.Secrets).Value, StringComparison.Ordinal);
        Dictionary<string, string> plain = new() { [FollowSecrets.Password] = Password };
        await store.ChangeLinkAsync(status.Name, state => state.FindLink(status.Name)! with { Secrets = plain });
        await Until.TrueAsync("the link is encrypted", () => store.State.FindLink(status.Name)!.Secrets.ContainsKey(LinkKeys.Encrypted));

        InProcessSiloHandle runner = cluster.Silos.Single(silo => silo.SiloAddress.ToParsableString() == status.Silo);
        (links, data) = Connect(cluster, cluster.Silos.First(silo => silo != runner));
        await cluster.KillAsync(runner);
        await UntilAsync(links, link => link.State == FollowState.Streaming && link.Silo != status.Silo);
        await Until.AnswersAsync("the link is promoted", async () =>
            await Record.ExceptionAsync(() => links.PromoteLinkAsync(FollowRequest.DefaultName, new PromoteRequest())) is null);

        Assert.Equal(1, source.Syncs);
        for (int counter = 0; counter < Counters; counter++)
            Assert.Equal(source.End + 1, await data.IncrementAsync($"{counter}", cancellationToken: Token));
        await Until.AnswersAsync("the link is removed", async () => await links.GetLinksAsync() is []);
    }

    private static FollowRequest Request(bool replace) => new() { Source = $"counting://ann:{Password}@source", Replace = replace };

    private static (IFollowGrain, IKeyspace<string, long>) Connect(GridCluster cluster, InProcessSiloHandle silo) => (
        cluster.ServicesOf(silo).GetRequiredService<IGrainFactory>().GetGrain<IFollowGrain>(0),
        cluster.ServicesOf(silo).GetRequiredService<IGrid>().GetKeyspace<string, long>(Followed));

    private static async Task AssertRejectedAsync(string code, Func<Task> call) =>
        Assert.Equal(code, (await Assert.ThrowsAsync<GridCommandException>(call)).Code);

    private static async Task<FollowStatus> UntilAsync(IFollowGrain links, Func<FollowStatus, bool> condition)
    {
        FollowStatus status = new();
        await Until.AnswersAsync("the link has the status", async () => condition(status = (await links.GetLinksAsync()).Single()), () => $"{status}");
        return status;
    }

    /// <summary>An endless stream in which each group increments all counters, so that each of them equals the offset.</summary>
    private sealed class CountingSource : IFollowSource
    {
        private long _end = long.MaxValue;
        private int _syncs;
        private volatile bool _isUp;

        public IReadOnlyCollection<string> Schemes => ["counting"];

        public bool IsUp { get => _isUp; set => _isUp = value; }

        public int Syncs => Volatile.Read(ref _syncs);

        public long End => Volatile.Read(ref _end);

        public Task<FollowCheck> CheckAsync(FollowLink link, CancellationToken cancellation) => Task.FromResult(new FollowCheck { Keyspaces = [Followed] });

        public IFollowSession Open(IFollowTarget target) => IsUp && target.Link.Secrets[FollowSecrets.Password] == Password
            ? new Session(this, target)
            : throw new IOException($"{target.Link.Secrets[FollowSecrets.Password]} was not accepted.");

        private sealed class Session(CountingSource source, IFollowTarget target) : IFollowSession
        {
            private long _applied;

            public async Task RunAsync(CancellationToken cancellation)
            {
                CommandStream? resumed = CommandStream.Resume(target, "", await target.ReadPositionsAsync(cancellation));
                CommandStream stream = resumed is not null && target.Link.IsComplete ? resumed : await SyncAsync(cancellation);
                while (true)
                {
                    if (stream.Applied.Offset < source.End)
                        await stream.ApplyAsync(RoundAfter(stream.Applied.Offset), cancellation);
                    Volatile.Write(ref _applied, stream.Applied.Offset);
                    target.Report(new FollowProgress(FollowState.Streaming));
                    await Task.Delay(5, cancellation);
                }
            }

            public Task<FollowComparison> VerifyAsync(CancellationToken cancellation) => throw new NotSupportedException();

            public async Task<string[]> DrainAsync(PromoteRequest request, CancellationToken cancellation)
            {
                Interlocked.CompareExchange(ref source._end, Volatile.Read(ref _applied) + 20, long.MaxValue);
                while (Volatile.Read(ref _applied) < source.End)
                    await Task.Delay(5, cancellation);
                return [];
            }

            private async Task<CommandStream> SyncAsync(CancellationToken cancellation)
            {
                await target.ResetAsync(cancellation);
                CommandStream stream = await CommandStream.StartAsync(target, "", new StreamPosition(0, []), cancellation);
                await target.CompleteSyncAsync(cancellation);
                Interlocked.Increment(ref source._syncs);
                return stream;
            }

            private CommandRound RoundAfter(long offset)
            {
                (CommandRound round, PooledBuffer command) = (new(), PooledBuffer.Rent(64));
                for (int counter = 0; counter < Counters; counter++)
                {
                    byte[] key = Encoding.ASCII.GetBytes($"{counter}");
                    command.Truncate(0);
                    round.Add(Followed, new CommandWriter(command).Add("INCR").Add(key).Written);
                    round.Touch(target.ShardOf(Followed, key));
                }

                command.Release();
                round.EndGroup(new StreamPosition(offset + 1, []));
                return round;
            }
        }
    }
}
