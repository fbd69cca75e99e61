using System.Collections.Immutable;
using System.Net;
using Grid.Silo.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Checks that running silos restore an emptied membership table, with a version that all of them accept.</summary>
public sealed class MembershipMemoryTests
{
    private static readonly SiloAddress[] Silos = [.. Enumerable.Range(1, 3).Select(static number => SiloAddress.New(IPAddress.Loopback, number, 1))];

    private readonly Table _table = new();

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Every_row_is_restored_above_the_version_that_the_silos_know()
    {
        foreach (SiloAddress silo in Silos)
            _table.Add(silo, silo == Silos[2] ? SiloStatus.Dead : SiloStatus.Active);
        Assert.Equal(3, _table.Version);
        MembershipMemory[] memories = [Memory(0), Memory(1)];
        foreach (MembershipMemory memory in memories)
            Assert.False(await memory.InspectAsync(isLost: false, Ending));

        _table.Clear();
        Assert.True(await memories[0].InspectAsync(isLost: true, Ending));
        Assert.Equal([SiloStatus.Active, SiloStatus.Active, SiloStatus.Dead], _table.Rows.Select(static row => row.Status));
        Assert.Equal(4, _table.Version);
        Assert.False(await memories[1].InspectAsync(isLost: true, Ending));
    }

    [Fact]
    public async Task A_silo_that_started_meanwhile_keeps_its_row()
    {
        _table.Add(Silos[0], SiloStatus.Active);
        _table.Add(Silos[1], SiloStatus.Active);
        MembershipMemory memory = Memory(0, 1);
        await memory.InspectAsync(isLost: false, Ending);
        _table.Clear();
        await _table.InitializeMembershipTable(tryInitTableVersion: true);
        _table.Add(Silos[2], SiloStatus.Joining);
        Assert.True(await memory.InspectAsync(isLost: true, Ending));
        Assert.Equal([SiloStatus.Active, SiloStatus.Active, SiloStatus.Joining], _table.Rows.Select(static row => row.Status));
    }

    [Fact]
    public async Task The_version_stays_low_while_a_silo_is_missing_that_has_to_write_itself_back()
    {
        _table.Add(Silos[0], SiloStatus.Active);
        MembershipMemory memory = Memory(0);
        await memory.InspectAsync(isLost: false, Ending);
        _table.Clear();
        _table.Seen = [Silos[0], Silos[1]];
        _table.SeenVersion = 9;
        Assert.False(await memory.InspectAsync(isLost: true, Ending));
        Assert.True(_table.Version < 9);
        _table.Add(Silos[1], SiloStatus.Active);
        Assert.True(await memory.InspectAsync(isLost: false, Ending));
        Assert.Equal(10, _table.Version);
    }

    [Fact]
    public async Task A_silent_table_times_out_and_is_read_again()
    {
        _table.Add(Silos[0], SiloStatus.Active);
        MembershipMemory memory = Memory(0);
        await memory.InspectAsync(isLost: false, Ending);
        _table.Answers = false;
        await Assert.ThrowsAsync<TimeoutException>(() => memory.InspectAsync(isLost: true, Ending));
        _table.Answers = true;
        _table.Clear();
        Assert.True(await memory.InspectAsync(isLost: true, Ending));
    }

    private MembershipMemory Memory(int silo, params int[] others)
    {
        ServiceProvider services = new ServiceCollection().AddSingleton<IMembershipTable>(_table).BuildServiceProvider();
        _table.Seen = [.. Silos.Where(seen => _table.Rows.Any(row => row.SiloAddress.Equals(seen)))];
        _table.SeenVersion = _table.Version;
        Assert.All(others, other => Assert.Contains(Silos[other], _table.Seen));
        return new MembershipMemory(services, _table, new Local(Silos[silo]), NullLogger<MembershipMemory>.Instance, TimeProvider.System) { AttemptTimeMax = _table.WaitLimit };
    }

    /// <summary>
    /// A table that, like the Orleans Redis table, cannot be read or written without a version. It also provides the silos' view of it.
    /// </summary>
    private sealed class Table : IMembershipTable, IClusterMembershipService
    {
        private readonly SortedDictionary<SiloAddress, MembershipEntry> _rows = [];
        private int? _version = 0;

        public int Version => _version ?? -1;

        public IEnumerable<MembershipEntry> Rows => _rows.Values;

        public SiloAddress[] Seen { get; set; } = [];

        public int SeenVersion { get; set; }

        public bool Answers { get; set; } = true;

        /// <summary>The call timeout. The table responds immediately or never.</summary>
        public TimeSpan WaitLimit { get; } = TimeSpan.FromMilliseconds(20);

        public ClusterMembershipSnapshot CurrentSnapshot => new(Seen.ToImmutableDictionary(static silo => silo, static silo => new ClusterMember(silo, SiloStatus.Active, "")), new MembershipVersion(SeenVersion));

        public IAsyncEnumerable<ClusterMembershipSnapshot> MembershipUpdates => throw new NotSupportedException();

        public void Add(SiloAddress silo, SiloStatus status)
        {
            _rows.Add(silo, new MembershipEntry { SiloAddress = silo, Status = status });
            _version++;
        }

        public void Clear()
        {
            _rows.Clear();
            _version = null;
        }

        public Task InitializeMembershipTable(bool tryInitTableVersion)
        {
            _version ??= 0;
            return Task.CompletedTask;
        }

        public Task<MembershipTableData> ReadAll() => !Answers ? new TaskCompletionSource<MembershipTableData>().Task : _version is { } version
            ? Task.FromResult(new MembershipTableData([.. _rows.Values.Select(row => Tuple.Create(row, $"{version}"))], new TableVersion(version, $"{version}")))
            : throw new InvalidOperationException("The version is missing.");

        public Task<bool> InsertRow(MembershipEntry entry, TableVersion tableVersion) => Task.FromResult(Write(entry, tableVersion, isThere: false));

        public Task<bool> UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) => Task.FromResult(Write(entry, tableVersion, isThere: true));

        public ValueTask Refresh(MembershipVersion minimumVersion = default, CancellationToken cancellationToken = default) => default;

        public Task<bool> TryKill(SiloAddress siloAddress) => throw new NotSupportedException();

        public Task<MembershipTableData> ReadRow(SiloAddress key) => throw new NotSupportedException();

        public Task UpdateIAmAlive(MembershipEntry entry) => throw new NotSupportedException();

        public Task DeleteMembershipTableEntries(string clusterId) => throw new NotSupportedException();

        public Task CleanupDefunctSiloEntries(DateTimeOffset beforeDate) => throw new NotSupportedException();

        private bool Write(MembershipEntry entry, TableVersion next, bool isThere)
        {
            if (_version != next.Version - 1 || _rows.ContainsKey(entry.SiloAddress) != isThere)
                return false;
            _rows[entry.SiloAddress] = entry;
            _version = next.Version;
            return true;
        }
    }

    private sealed class Local(SiloAddress silo) : ILocalSiloDetails
    {
        public string Name => "silo";

        public string ClusterId => "cluster";

        public string DnsHostName => "host";

        public SiloAddress SiloAddress => silo;

        public SiloAddress GatewayAddress => silo;
    }
}
