using Grid.Client.Contracts;
using Grid.Formats.Journal;
using Grid.Formats.Operations;
using Grid.Silo;
using Grid.Silo.Events;
using Grid.Silo.Hosting;
using Grid.Silo.Membership;
using Grid.Silo.Metadata;
using Grid.Silo.Records;
using Grid.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Orleans.Configuration;
using Orleans.Storage;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests how the format level rises, and how it is kept in the metadata store and in the data directory.</summary>
public sealed class ClusterFormatTests : IDisposable
{
    private const string OldSilo = "10.0.0.9:11111@5";

    private readonly string _folder = Directory.CreateTempSubdirectory("grid-level-").FullName;
    private readonly LosingStorage _storage = new() { Value = Initial };
    private readonly FakeTimeProvider _time = new();
    private readonly Roster _roster = new();
    private readonly List<ServiceProvider> _silos = [];

    private static ClusterState Initial => new() { ShardCount = 64, Bootstrapped = true, ServiceId = "s", ClusterId = "c", Founding = "f" };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>The state as version 0.1.0 reads it.</summary>
    private ClusterState Stored => (ClusterState)_storage.Value!;

    private string Fence => Path.Combine(_folder, "silo-1", "copies", FormatFence.FileName);

    public void Dispose()
    {
        _silos.ForEach(static silo => silo.Dispose());
        Directory.Delete(_folder, recursive: true);
    }

    [Theory]
    [InlineData(false, FormatLevels.Initial, false)]
    [InlineData(true, FormatLevels.Initial, false)]
    [InlineData(false, null, true)]
    public async Task An_old_or_silent_silo_is_named_and_nothing_is_written(bool isJoining, int? level, bool isTransient)
    {
        (_roster.Silos, _roster.Level) = ([new(OldSilo, isJoining)], level);
        string tag = _storage.Tag;
        FormatLevelRefusal? refusal = await RaiseAsync(await StartAsync());
        Assert.Equal((true, isTransient), (refusal!.Reason.EndsWith(": 10.0.0.9:11111", StringComparison.Ordinal), refusal.IsTransient));
        Assert.Equal((tag, false, 0), (_storage.Tag, File.Exists(Fence), _roster.Announced));
    }

    [Fact]
    public async Task The_level_keeps_older_silos_from_the_metadata_and_the_data_directory()
    {
        _roster.Silos = [new(OldSilo, IsJoining: true)];
        Assert.Null(await RaiseAsync(await StartAsync()));
        Assert.Equal((2, 0, 2), (Stored.FormatLevel, Stored.PendingFormatLevel, _roster.Announced));
        Assert.Equal("c (format level 2: this silo is too old; upgrade it to Grid 0.2.0 or later)", Stored.ClusterId);
        byte[] fence = await File.ReadAllBytesAsync(Fence, Token);
        Assert.Equal(
            "475249444A524E4C0200000031000000FFE30B540200000000000000000000003100000000000000003CCF490CE7F43FAE",
            Convert.ToHexString(fence));
        Assert.Contains("format version 2", Assert.Throws<JournalFormatException>(() => SegmentHeader.Read(fence, out _)).Message);
        Assert.Equal(2, FormatOf(await StartAsync(hasDisk: false)).Level);
    }

    [Fact]
    public async Task An_old_silo_that_joins_during_the_change_is_seen_and_the_change_is_withdrawn()
    {
        _roster.Level = FormatLevels.Initial;
        _storage.Writes = () => _roster.Silos = [new(OldSilo, IsJoining: false)];
        ServiceProvider silo = await StartAsync();
        Assert.False((await RaiseAsync(silo))!.IsTransient);
        Assert.Equal((0, 0, "c", 1), (Stored.FormatLevel, Stored.PendingFormatLevel, Stored.ClusterId, FormatOf(silo).Level));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_change_whose_silo_failed_is_completed_by_the_next_use_or_withdrawn(bool isUsed)
    {
        _roster.OnRead = () =>
        {
            if (Stored.PendingFormatLevel != 0)
                throw new TimeoutException("The silo fails after its first write.");
        };
        Assert.True((await RaiseAsync(await StartAsync(hasDisk: false)))!.IsTransient);
        Assert.StartsWith("c (format level 2", Stored.ClusterId, StringComparison.Ordinal);

        _roster.OnRead = null;
        ServiceProvider other = await StartAsync();
        ClusterWatch watch = ActivatorUtilities.CreateInstance<ClusterWatch>(other);
        await watch.InspectAsync(Token);
        Assert.Equal((2, 1), (Stored.PendingFormatLevel, FormatOf(other).Level));
        if (isUsed)
            Assert.Null(await RaiseAsync(other));
        _time.Advance(TimeSpan.FromSeconds(10));
        await watch.InspectAsync(Token);
        Assert.Equal((isUsed ? 2 : 0, 0, isUsed, isUsed), (Stored.FormatLevel, Stored.PendingFormatLevel, Stored.ClusterId != "c", File.Exists(Fence)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_level_that_the_store_has_lost_is_restored_even_after_a_restart(bool isStateLost)
    {
        Assert.Null(await RaiseAsync(await StartAsync()));
        _storage.Value = Initial;
        ServiceProvider restarted = await StartAsync();
        if (isStateLost)
            _storage.Value = null;
        await ActivatorUtilities.CreateInstance<ClusterWatch>(restarted).InspectAsync(Token);
        Assert.Equal(2, Stored.FormatLevel);
        Assert.StartsWith("c (format level 2", Stored.ClusterId, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_request_in_the_background_names_the_old_silos_and_succeeds_after_their_upgrade()
    {
        (_roster.Silos, _roster.Level) = ([new(OldSilo, IsJoining: false)], FormatLevels.Commands);
        ServiceProvider silo = await StartAsync();
        ClusterFormat format = silo.GetRequiredService<ClusterFormat>();
        Assert.Null(await RaiseAsync(silo));
        Assert.NotNull(await RaiseAsync(silo, FormatLevels.Extended));
        Assert.EndsWith("version 0.3.0 or later: 10.0.0.9:11111", format.RaiseInBackground(FormatLevels.Extended), StringComparison.Ordinal);
        Assert.Equal((2, 0), (Stored.FormatLevel, Stored.PendingFormatLevel));

        TaskCompletionSource started = new();
        (_roster.Level, _roster.OnRead) = (FormatLevels.Extended, () => started.TrySetResult());
        _time.Advance(TimeSpan.FromSeconds(1));
        format.RaiseInBackground(FormatLevels.Extended);
        await started.Task.WaitAsync(TimeSpan.FromMinutes(1), Token);
        Assert.Null(await RaiseAsync(silo, FormatLevels.Extended));
        Assert.Null(await RaiseAsync(silo));
        Assert.Equal((3, 3, 3), (Stored.FormatLevel, format.AnnouncedLevel, FormatFence.Decode(await File.ReadAllBytesAsync(Fence, Token))));
        Assert.Equal("c (format level 3: this silo is too old; upgrade it to Grid 0.3.0 or later)", Stored.ClusterId);
    }

    [Fact]
    public async Task A_higher_level_refuses_this_version()
    {
        Stored.FormatLevel = 5;
        Assert.Contains("has format level 5", (await Assert.ThrowsAsync<OrleansConfigurationException>(() => StartAsync())).Message);
        Directory.CreateDirectory(Path.GetDirectoryName(Fence)!);
        await File.WriteAllBytesAsync(Fence, FormatFence.Encode(5), Token);
        Assert.Contains("has format level 5", Assert.Throws<OrleansConfigurationException>(() => new SiloFormat(Path.GetDirectoryName(Fence))).Message);
    }

    private static SiloFormat FormatOf(ServiceProvider silo) => silo.GetRequiredService<ClusterBootstrap>().Store.Format;

    private static Task<FormatLevelRefusal?> RaiseAsync(ServiceProvider silo, int level = FormatLevels.Commands) =>
        silo.GetRequiredService<ClusterFormat>().RaiseAsync(level);

    private async Task<ServiceProvider> StartAsync(bool hasDisk = true)
    {
        FakeMembership members = new();
        members.Set(new FakeSilo().SiloAddress, SiloStatus.Active);
        IOptions<GridOptions> options = Options.Create(new GridOptions { ShardCount = 64, DataDirectory = hasDisk ? _folder : "" });
        ServiceProvider services = new ServiceCollection()
            .AddLogging().Configure<ClusterOptions>(static cluster => (cluster.ServiceId, cluster.ClusterId) = ("s", "c"))
            .AddKeyedSingleton<IGrainStorage>(options.Value.RecordStorage, _storage)
            .AddSingleton(options).AddSingleton(new EventRing("127.0.0.1:1@1", _time)).AddSingleton<TimeProvider>(_time)
            .AddSingleton<IClusterMembershipService>(members).AddSingleton<ILocalSiloDetails>(new FakeSilo()).AddSingleton<SiloMembership>()
            .AddSingleton<FailureReporter>().AddSingleton<ShardRecordStore>().AddSingleton<DevelopmentTable>().AddSingleton<PagePool>()
            .AddSingleton(NodeServices.CreateCopies).AddSingleton<GridSettings>().AddSingleton<ClusterBootstrap>().AddSingleton<ISiloRoster>(_roster).AddSingleton<ClusterFormat>()
            .BuildServiceProvider();
        _silos.Add(services);
        await services.GetRequiredService<ClusterBootstrap>().CheckAsync();
        return services;
    }

    private sealed class Roster : ISiloRoster
    {
        public RosterSilo[] Silos { get; set; } = [];

        public int? Level { get; set; }

        public int Announced { get; private set; }

        /// <summary>Throws to simulate a failure.</summary>
        public Action? OnRead { get; set; }

        public Task<RosterSilo[]> ReadAsync()
        {
            OnRead?.Invoke();
            return Task.FromResult(Silos);
        }

        public Task<int?> GetSupportedLevelAsync(string silo) => Task.FromResult(Level);

        public Task AnnounceLevelAsync(int level) => Task.FromResult(Announced = level);
    }
}
