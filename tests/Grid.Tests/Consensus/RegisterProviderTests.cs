using System.Net;
using Grid.Client.Hosting;
using Grid.Consensus;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Storage;
using Xunit;

namespace Grid.Tests.Consensus;

/// <summary>Tests the Orleans provider contracts on registers: atomic membership table updates and ETag checks on grain state.</summary>
public sealed class RegisterProviderTests : IAsyncDisposable
{
    private static readonly SiloAddress One = SiloAddress.New(IPAddress.Loopback, 1, 100);
    private static readonly SiloAddress Other = SiloAddress.New(IPAddress.Loopback, 2, 100);

    private readonly RegisterNode _node = new(
        new RegisterSettings { ClusterId = $"test-{Guid.NewGuid():N}", ServiceId = "test", Address = new IPEndPoint(IPAddress.Loopback, 1), Silos = [] },
        new VoterHost(null, NullLogger<VoterHost>.Instance),
        NullLogger<RegisterNode>.Instance)
    {
        AttemptTime = TimeSpan.FromMinutes(2),
    };

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task A_row_is_inserted_once_and_only_into_the_version_that_was_read()
    {
        RegisterMembershipTable table = await TableAsync();
        MembershipTableData empty = await table.ReadAllAsync(Ending);
        Assert.Empty(empty.Members);
        Assert.True(await table.InsertRowAsync(Entry(One), empty.Version.Next(), Ending));
        Assert.False(await table.InsertRowAsync(Entry(Other), empty.Version.Next(), Ending));
        MembershipTableData one = await table.ReadAllAsync(Ending);
        Assert.Equal(1, one.Version.Version);
        Assert.False(await table.InsertRowAsync(Entry(One), one.Version.Next(), Ending));
        Assert.True(await table.InsertRowAsync(Entry(Other), one.Version.Next(), Ending));
        Assert.Equal([One, Other], (await table.ReadAllAsync(Ending)).Members.Select(static row => row.Item1.SiloAddress).Order());
    }

    [Fact]
    public async Task A_row_has_all_that_Orleans_gives_it_and_a_vote_changes_it()
    {
        RegisterMembershipTable table = await TableAsync();
        await table.InsertRowAsync(Entry(One), (await table.ReadAllAsync(Ending)).Version.Next(), Ending);
        MembershipTableData read = await table.ReadRowAsync(One, Ending);
        (MembershipEntry entry, string tag) = Assert.Single(read.Members);
        Assert.Equivalent(Entry(One), entry);
        entry.Status = SiloStatus.Active;
        entry.AddSuspector(Other, DateTime.UnixEpoch);
        Assert.False(await table.UpdateRowAsync(entry, Guid.NewGuid().ToString("N"), read.Version.Next(), Ending));
        Assert.True(await table.UpdateRowAsync(entry, tag, read.Version.Next(), Ending));
        Assert.False(await table.UpdateRowAsync(entry, tag, read.Version.Next(), Ending));
        MembershipEntry changed = Assert.Single((await table.ReadAllAsync(Ending)).Members).Item1;
        Assert.Equal(SiloStatus.Active, changed.Status);
        Assert.Equal([Tuple.Create(Other, DateTime.UnixEpoch)], changed.SuspectTimes!);
    }

    [Fact]
    public async Task A_heartbeat_is_visible_and_does_not_change_the_version()
    {
        RegisterMembershipTable table = await TableAsync();
        await table.InsertRowAsync(Entry(One), (await table.ReadAllAsync(Ending)).Version.Next(), Ending);
        MembershipTableData before = await table.ReadAllAsync(Ending);
        MembershipEntry sign = Entry(One);
        sign.IAmAliveTime = new DateTime(2026, 5, 1, 0, 0, 0, DateTimeKind.Utc);
        await table.UpdateIAmAliveAsync(sign, Ending);
        MembershipTableData after = await table.ReadAllAsync(Ending);
        Assert.Equal(before.Version, after.Version);
        Assert.Equal(sign.IAmAliveTime, Assert.Single(after.Members).Item1.IAmAliveTime);
    }

    /// <summary>The death votes of a silo whose heartbeat does not change are ignored.</summary>
    [Fact]
    public async Task A_heartbeat_changes_even_after_the_clock_is_set_back()
    {
        RegisterMembershipTable table = await TableAsync();
        await table.InsertRowAsync(Entry(One), (await table.ReadAllAsync(Ending)).Version.Next(), Ending);
        HashSet<DateTime> seen = [Assert.Single((await table.ReadAllAsync(Ending)).Members).Item1.IAmAliveTime];
        MembershipEntry sign = Entry(One);
        foreach (int seconds in new[] { -3600, -3595, 5, -1800 })
        {
            sign.IAmAliveTime = Entry(One).IAmAliveTime.AddSeconds(seconds);
            await table.UpdateIAmAliveAsync(sign, Ending);
            Assert.True(seen.Add(Assert.Single((await table.ReadAllAsync(Ending)).Members).Item1.IAmAliveTime));
        }
    }

    [Fact]
    public async Task Only_dead_rows_are_cleaned_up()
    {
        RegisterMembershipTable table = await TableAsync();
        MembershipEntry dead = Entry(One);
        dead.Status = SiloStatus.Dead;
        await table.InsertRowAsync(dead, (await table.ReadAllAsync(Ending)).Version.Next(), Ending);
        await table.InsertRowAsync(Entry(Other), (await table.ReadAllAsync(Ending)).Version.Next(), Ending);
        await table.CleanupDefunctSiloEntriesAsync(DateTimeOffset.UnixEpoch, Ending);
        Assert.Equal(2, (await table.ReadAllAsync(Ending)).Members.Count);
        await table.CleanupDefunctSiloEntriesAsync(DateTimeOffset.UtcNow.AddYears(1), Ending);
        Assert.Equal(Other, Assert.Single((await table.ReadAllAsync(Ending)).Members).Item1.SiloAddress);
    }

    /// <summary>Orleans keeps the most recently dead silos, and passes a cutoff date for removing the others.</summary>
    [Fact]
    public async Task A_long_silent_silo_that_was_just_declared_dead_is_not_cleaned_up()
    {
        RegisterMembershipTable table = await TableAsync();
        MembershipEntry dead = Entry(One);
        dead.Status = SiloStatus.Dead;
        dead.AddSuspector(Other, dead.IAmAliveTime.AddHours(2));
        await table.InsertRowAsync(dead, (await table.ReadAllAsync(Ending)).Version.Next(), Ending);
        await table.CleanupDefunctSiloEntriesAsync(new DateTimeOffset(dead.IAmAliveTime.AddHours(1)), Ending);
        Assert.Single((await table.ReadAllAsync(Ending)).Members);
        await table.CleanupDefunctSiloEntriesAsync(new DateTimeOffset(dead.IAmAliveTime.AddHours(3)), Ending);
        Assert.Empty((await table.ReadAllAsync(Ending)).Members);
    }

    [Fact]
    public async Task Grain_state_is_replaced_only_with_the_current_ETag()
    {
        await _node.JoinAsync(Ending);
        RegisterGrainStorage storage = new(_node, new TextSerializer());
        GrainId grain = GrainId.Create("grain", "1");
        GrainState<string> mine = new("first"), theirs = new("second"), read = new("");
        await storage.ReadStateAsync("state", grain, read);
        Assert.False(read.RecordExists);
        await storage.WriteStateAsync("state", grain, mine);
        await Assert.ThrowsAsync<InconsistentStateException>(() => storage.WriteStateAsync("state", grain, theirs));
        await storage.ReadStateAsync("state", grain, theirs);
        Assert.Equal("first", theirs.State);
        await storage.ClearStateAsync("state", grain, theirs);
        await Assert.ThrowsAsync<InconsistentStateException>(() => storage.WriteStateAsync("state", grain, mine));
        await storage.ReadStateAsync("state", grain, mine);
        Assert.False(mine.RecordExists);
        await storage.WriteStateAsync("state", grain, mine);
        Assert.True(mine.RecordExists);
    }

    [Fact]
    public async Task Grain_state_without_a_quorum_fails_with_a_timeout_that_names_the_voters()
    {
        await using ListeningNode silo = new();
        RegisterNode node = silo.Start(null, attemptTime: TimeSpan.FromMilliseconds(200));
        await node.JoinAsync(Ending);
        await node.Voter.DisposeAsync();
        RegisterGrainStorage storage = new(node, new TextSerializer());
        GrainId grain = GrainId.Create("grain", "1");
        GrainState<string> state = new("first");

        TimeoutException read = await Assert.ThrowsAsync<TimeoutException>(() => storage.ReadStateAsync("state", grain, state));
        TimeoutException write = await Assert.ThrowsAsync<TimeoutException>(() => storage.WriteStateAsync("state", grain, state));

        Assert.All([read, write], failure => Assert.Contains($"{silo.Address}", failure.Message, StringComparison.Ordinal));
    }

    /// <summary>The last silos of a stopping cluster have no quorum.</summary>
    [Fact]
    public async Task A_silo_that_stops_while_no_majority_answers_is_not_held_up()
    {
        RegisterMembershipTable table = await TableAsync();
        await table.InsertRowAsync(Entry(One), (await table.ReadAllAsync(Ending)).Version.Next(), Ending);
        MembershipTableData read = await table.ReadRowAsync(One, Ending);
        await _node.Voter.DisposeAsync();
        _node.IsLeaving = true;
        MembershipEntry dead = Entry(One);
        dead.Status = SiloStatus.Dead;
        Assert.Equal(One, Assert.Single((await table.ReadAllAsync(Ending)).Members).Item1.SiloAddress);
        Assert.True(await table.UpdateRowAsync(dead, read.Members[0].Item2, read.Version.Next(), Ending));
    }

    /// <summary>A host that aborts its startup must not leave the discovery loop running.</summary>
    [Fact]
    public async Task A_silo_that_finds_no_cluster_searches_until_its_host_stops()
    {
        RegisterNode node = new(
            new RegisterSettings { ClusterId = "test", ServiceId = "test", Address = new IPEndPoint(IPAddress.Loopback, 2), Silos = [new HostPort("127.0.0.1", 1)] },
            new VoterHost(null, NullLogger<VoterHost>.Instance),
            NullLogger<RegisterNode>.Instance);
        Task joining = node.JoinAsync(CancellationToken.None);
        Assert.False(joining.IsCompleted);
        await node.DisposeAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => joining.WaitAsync(TimeSpan.FromMinutes(2), Ending));
    }

    private static MembershipEntry Entry(SiloAddress silo) => new()
    {
        SiloAddress = silo,
        Status = SiloStatus.Joining,
        SuspectTimes = [],
        ProxyPort = 30000,
        HostName = "host",
        SiloName = "silo",
        RoleName = "role",
        StartTime = new DateTime(2026, 1, 2, 3, 4, 5, DateTimeKind.Utc),
        IAmAliveTime = new DateTime(2026, 1, 2, 3, 4, 6, DateTimeKind.Utc),
    };

    private async Task<RegisterMembershipTable> TableAsync()
    {
        RegisterMembershipTable table = new(_node);
        await table.InitializeMembershipTableAsync(true, Ending);
        return table;
    }

    private sealed class TextSerializer : IGrainStorageSerializer
    {
        public BinaryData Serialize<T>(T? input) => new((string)(object)input!);

        public T Deserialize<T>(BinaryData input) => (T)(object)input.ToString();
    }
}
