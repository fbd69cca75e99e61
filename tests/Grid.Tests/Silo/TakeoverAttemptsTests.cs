using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Records;
using Grid.Silo;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Grid.Silo.Records;
using Grid.Silo.Shards;
using Grid.Storage;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests how an activation takes its shard over or migrates to the silo that has it.</summary>
public sealed class TakeoverAttemptsTests : IDisposable
{
    private const int Shard = 3;

    private readonly ShardServices _services = new();
    private readonly FakeMembership _members = new();
    private readonly CopyHost _host = new(new FakeSilo().Address, new PagePool());
    private readonly CancellationTokenSource _siloEnds = new();
    private readonly List<TakenCopy> _taken = [];
    private readonly TakeoverAttempts _attempts;
    private bool _isOwned = true;
    private int _moves;

    public TakeoverAttemptsTests()
    {
        SiloMembership membership = new(_members, new FakeSilo());
        ClusterBootstrap bootstrap = new(_services.Provider, _services.Records, membership, _host, new GridSettings(_services.Options), _services.Events, NullLogger<ClusterBootstrap>.Instance, TimeProvider.System)
        {
            Known = new ClusterState { Bootstrapped = true },
        };

        // Only this silo is alive, and it polls itself without a call.
        ShardPolls polls = new(_services.Records, bootstrap, null!, membership, _host, _services.Options, NullLogger<ShardPolls>.Instance);
        GridSettings settings = new(_services.Options);
        CopyTakeover takeover = new(_host, _services.Records, polls, membership, null!, settings, null!, null!, TimeProvider.System);
        _attempts = new TakeoverAttempts(
            Shard, takeover, _services.Reports, Begin, () => Task.FromResult(_moves++), TimeProvider.System, _siloEnds.Token)
        {
            WaitLimit = TimeSpan.FromMinutes(2),
        };
        _services.Store(ShardRecord.Fresh(Shard, Guid.NewGuid(), Guid.NewGuid()));
        _members.Set(new FakeSilo().SiloAddress, SiloStatus.Active);
    }

    public void Dispose()
    {
        _host.Dispose();
        _siloEnds.Dispose();
        _services.Dispose();
    }

    [Fact]
    public async Task A_shard_that_belongs_here_is_taken_over_at_the_first_check()
    {
        await _attempts.StartAsync();
        Assert.Null(await _attempts.WaitAsync());
        Assert.Equal((1, _host.Silo), (_taken[0].Plan.Epoch, _taken[0].Record.Record.Primary!.Value.Silo));
        Assert.Equal(0, _moves);
    }

    [Fact]
    public async Task A_misplaced_activation_forwards_its_calls_and_takes_nothing()
    {
        _members.Set(new FakeSilo().SiloAddress, SiloStatus.ShuttingDown);
        _members.Set(new FakeSilo(2).SiloAddress, SiloStatus.Active);
        await _attempts.StartAsync();
        Assert.Equal(1, _moves);
        Assert.Contains("belongs on silo", await _attempts.WaitAsync());
        Assert.Equal(2, _moves);
        Assert.Empty(_taken);
    }

    [Fact]
    public async Task All_waiters_share_one_attempt_and_later_callers_get_the_next()
    {
        _services.Storage.Hangs = 1;
        Task<string?[]> waiting = Task.WhenAll(_attempts.WaitAsync().AsTask(), _attempts.WaitAsync().AsTask());
        _services.Storage.Hung.SetException(new TimeoutException("the store does not answer"));
        string?[] problems = await waiting;
        Assert.Contains("cannot be taken over", problems[0]);
        Assert.Equal(problems[0], problems[1]);
        Assert.True(_attempts.IsUnavailable);
        Assert.Single(_services.Events.Get(new Grid.Client.Contracts.Operator.EventQuery()), static one => one.Text.Contains("the shard cannot be taken over", StringComparison.Ordinal));

        Assert.Null(await _attempts.WaitAsync());
        Assert.False(_attempts.IsUnavailable);
        Assert.Single(_taken);
    }

    [Fact]
    public async Task A_copy_that_got_another_owner_meanwhile_begins_no_term()
    {
        _isOwned = false;
        Assert.Contains("changed owners", await _attempts.WaitAsync());
    }

    [Fact]
    public async Task A_silo_that_stops_takes_nothing_over()
    {
        await _siloEnds.CancelAsync();
        await _attempts.StartAsync();
        Assert.Contains("that is stopping", await _attempts.WaitAsync());
        Assert.Empty(_taken);
    }

    [Fact]
    public async Task An_activation_that_ends_during_a_takeover_starts_no_term_and_stops_retrying()
    {
        _services.Storage.Writes = _attempts.End;
        Assert.Contains("another activation", await _attempts.WaitAsync());
        _services.Storage.Writes = () => Assert.Fail("It tries again.");
        Assert.Contains("another activation", await _attempts.WaitAsync());
        Assert.Empty(_taken);
    }

    [Fact]
    public async Task After_an_internal_error_no_term_starts_before_the_backoff_ends()
    {
        HostedCopy hosted = _host.GetOrCreate(Shard);
        hosted.ErrorBackoff.Note(TimeProvider.System.Now.MonotonicMs + 3_600_000);
        _services.Storage.Writes = () => Assert.Fail("It takes an epoch.");
        Assert.Contains("an internal error ended its last term", await _attempts.WaitAsync());
        Assert.Empty(_taken);
    }

    private bool Begin(TakenCopy taken)
    {
        _taken.Add(taken);
        return _isOwned;
    }
}
