using System.Collections.Immutable;
using System.Numerics;
using Grid.Client;

namespace Grid.Tests.Serialization;

/// <summary>The values of the golden files, one for each line. Add new ones only at the end.</summary>
internal static class GoldenSamples
{
    private static readonly DateTime Time = new(2024, 2, 29, 13, 14, 15, 678, DateTimeKind.Utc);

    private static readonly KeyspaceSettings Settings = new()
    {
        EntriesMax = 1000,
        BytesMax = 1L << 33,
        Eviction = KeyspaceEviction.LeastFrequentlyUsed,
        TimeToLive = TimeSpan.FromMinutes(5),
        Version = 7,
        IdleTime = TimeSpan.FromSeconds(9),
        SingleShard = true,
        PrefixRuleText = "user:",
        HasBackingStore = false,
        LeasedCache = true,
    };

    private static readonly BackingStoreStatus Status = new()
    {
        Keyspace = "orders",
        UnsavedEntries = 1,
        OldestUnsavedAge = TimeSpan.FromSeconds(2),
        SetAsideEntries = 3,
        IsFailing = true,
        FullShards = 5,
        LastError = "error",
        LastErrorAt = Time,
        Problem = "problem",
        IsPreloading = false,
        PreloadedKeys = 10,
        Mode = (BackingStoreMode)1,
        MaxUnsavedEntriesPerShard = 12,
        Refusal = "refusal",
    };

    /// <summary>The keys and values that both packages store.</summary>
    public static Sample[] Shared { get; } =
    [
        Sample.Of("Jörg"), Sample.Of(-7), Sample.Of(1L << 40), Sample.Of(new Guid("00112233-4455-6677-8899-aabbccddeeff")),
        Sample.Of(true), Sample.Of('ß'), Sample.Of<sbyte>(-128), Sample.Of<byte>(255), Sample.Of<short>(-300), Sample.Of<ushort>(65535),
        Sample.Of(uint.MaxValue), Sample.Of(1UL << 40), Sample.Of(Int128.MinValue), Sample.Of(UInt128.MaxValue), Sample.Of((Half)1.5),
        Sample.Of(BigInteger.Pow(-3, 71)), Sample.Of(1.5f), Sample.Of(-0.0), Sample.Of(1.50m), Sample.Of(decimal.MinValue),
        Sample.Of(Time), Sample.Of(DateTime.SpecifyKind(Time, DateTimeKind.Unspecified)), Sample.Of(DateOnly.FromDateTime(Time)),
        Sample.Of(new DateTimeOffset(Time).ToOffset(TimeSpan.FromHours(2))), Sample.Of(TimeOnly.FromDateTime(Time)),
        Sample.Of(TimeSpan.FromDays(-1)), Sample.Of(Size.Large), Sample.Of(Level.High), Sample.Of(DayOfWeek.Friday), Sample.Of<int?>(7),
        Sample.Of<Size?>(Size.Small), Sample.Of(new Uri("https://example.org/a")), Sample.Of<string[]>(["a", "b", "a"]),
        Sample.Of<List<decimal>>([1.0m, 2m]), Sample.Of(new Item("tea", 1.50m)), Sample.Of(new Cell(1, 2)),
        Sample.Of<List<Item>>([new("tea", 2, Size.Large)]), Sample.Of((1, new Cell(2, 3))), Sample.Of<Payment>(new Card("4111")),
    ];

    /// <summary>The keys and values that only Grid.Client stores.</summary>
    public static Sample[] WithOrleans { get; } =
    [
        Sample.Of(new GeneratedItem("tea")), Sample.Of(GeneratedSize.Large), Sample.Of(("a", Time)), Sample.Of(new Version(1, 2)),
        Sample.Of<ImmutableArray<int>>([1, 2]), Sample.Of(Settings),
    ];

    /// <summary>The arguments, results and errors of grain calls.</summary>
    public static object[] Messages { get; } =
    [
        Settings, new KeyspaceSettings(), Status, new BackingStoreStatus { Keyspace = "" },
        new GridException("outer", new GridTimeoutException("inner")) { Shard = 3, Keyspace = "orders" },
        new GridTimeoutException("m"), new GridIndeterminateException("m"), new GridNotEnoughReplicasException("m"),
        new GridNotPersistedException("m"), new GridUnavailableException("m"), new GridOverloadedException("m"),
        new GridAccessDeniedException("m"), new GridConflictException("m"), new GridCounterException("m"),
        new GridSerializationException("m"), new GridWrongTypeException("m"), new GridCrossShardException("m"),
        new GridProcedureException("m"), new GridProcedureNotFoundException("m"), new GridCommandException("ERR", "m") { Shard = 1 },
        new GridManyException("m", new List<GridFailure> { new(1, new GridTimeoutException("a")), new(4, new IOException("b")) }),
        new GridDuplicateException("email", "m") { Duplicates = new List<IReadOnlyList<byte[]>> { new byte[][] { [1], [2] } } },
        new StockException("m") { Shard = 2, Keyspace = "stock", Missing = 5 },
        new Report
        {
            Settings = Settings,
            SameSettings = Settings,
            Status = Status,
            Error = new StockException("m") { Missing = 1 },
            Timeout = new("m"),
            Failure = new(1, new GridConflictException("m")),
        },
    ];
}
