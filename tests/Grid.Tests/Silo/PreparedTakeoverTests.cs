using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Grid.Silo;
using Grid.Silo.Contracts;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Grid.Storage;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>The store has no record, and there is no connection to another silo, so only a handover's inputs can give a plan.</summary>
public sealed class PreparedTakeoverTests : IDisposable
{
    private const int Shard = 3;
    private const long Epoch = 4;

    private static readonly CopyName Previous = new("127.0.0.1:2@1", Guid.NewGuid());

    private readonly ShardServices _services = new();
    private readonly FakeTimeProvider _time = new();
    private readonly CopyHost _host = new(new FakeSilo().Address, new PagePool());
    private readonly ExpectedHandOvers _expected;
    private readonly ShardPolls _polls;
    private readonly StoredRecord _stored;
    private readonly CopyPoll _surrender;

    public PreparedTakeoverTests()
    {
        FakeMembership members = new();
        SiloMembership membership = new(members, new FakeSilo());
        members.Set(new FakeSilo().SiloAddress, SiloStatus.Active);
        members.Set(SiloAddress.FromParsableString(Previous.Silo), SiloStatus.Active);
        ClusterBootstrap bootstrap = new(
            _services.Provider, _services.Records, membership, _host, new GridSettings(_services.Options), _services.Events,
            NullLogger<ClusterBootstrap>.Instance, TimeProvider.System);
        _expected = new ExpectedHandOvers(_time);
        _polls = new ShardPolls(
            _services.Records, bootstrap, null!, membership, _host, _services.Options, NullLogger<ShardPolls>.Instance, null, _expected);

        ShardCopy own = _host.GetOrCreate(Shard).Copy;
        own.State = CopyState.Complete;
        ShardRecord fresh = ShardRecord.Fresh(Shard, Guid.NewGuid(), Guid.NewGuid());
        _stored = new StoredRecord(fresh.WithPrimary(Previous, Epoch, [Previous, own.Name], Guid.NewGuid()), "tag");
        _surrender = CopyPoll.None(Previous.Silo) with
        {
            Exists = true,
            CopyId = Previous.CopyId,
            State = (int)CopyState.Complete,
            EpochSeen = Epoch,
            SurrenderedEpoch = Epoch,
            ReceiverSilo = own.Name.Silo,
            ReceiverCopyId = own.Name.CopyId,
            RecordVersionSeen = _stored.Record.Version,
        };
    }

    public void Dispose()
    {
        _host.Dispose();
        _services.Dispose();
    }

    [Fact]
    public async Task A_receiver_plans_once_without_reading_or_polling()
    {
        _expected.OnPrepared(_stored);
        _expected.OnSurrendered(Shard, _surrender);

        (TakeoverPlan plan, StoredRecord? stored) = await _polls.DecideAsync(Shard, ignoreLocalPrimary: true);

        Assert.Same(_stored, stored);
        Assert.Equal(TakeoverVerdict.Adopt, plan.Verdict);
        Assert.Equal(_host.Silo, plan.Silo);
        Assert.Equal(Epoch + 1, plan.Epoch);
        Assert.Equal(Epoch, plan.EndedEpoch);
        await AssertAsksTheStoreAsync();
    }

    [Theory]
    [InlineData("no surrender")]
    [InlineData("no preparation")]
    [InlineData("a newer record")]
    [InlineData("an earlier term's surrender")]
    [InlineData("another receiver")]
    [InlineData("a primary that is ahead")]
    [InlineData("a late takeover")]
    public async Task A_receiver_ignores_inputs_with(string flaw)
    {
        if (flaw != "no preparation")
            _expected.OnPrepared(_stored);
        CopyPoll report = flaw switch
        {
            "a newer record" => _surrender with { RecordVersionSeen = _stored.Record.Version + 1 },
            "an earlier term's surrender" => _surrender with { SurrenderedEpoch = Epoch - 1 },
            "another receiver" => _surrender with { ReceiverCopyId = Guid.NewGuid() },
            "a primary that is ahead" => _surrender with { PositionEpoch = Epoch, PositionOffset = 1 },
            _ => _surrender,
        };
        if (flaw != "no surrender")
            _expected.OnSurrendered(Shard, report);
        if (flaw == "a late takeover")
            _time.Advance(TimeSpan.FromSeconds(5));

        await AssertAsksTheStoreAsync();
    }

    private async Task AssertAsksTheStoreAsync()
    {
        (TakeoverPlan plan, StoredRecord? stored) = await _polls.DecideAsync(Shard, ignoreLocalPrimary: true);
        Assert.Null(stored);
        Assert.Equal(TakeoverVerdict.Unavailable, plan.Verdict);
    }
}
