using System.Text.Json;

namespace Grid.Consensus;

/// <summary>The Orleans membership table as stored in one value. Readers ignore unknown fields.</summary>
internal sealed record MembershipRows
{
    public int Version { get; init; }

    public IReadOnlyList<MembershipRow> Rows { get; init; } = [];

    /// <summary>Parses a stored table. A table that was never written has no bytes.</summary>
    public static MembershipRows Parse(ReadOnlyMemory<byte> data) =>
        (data.IsEmpty ? null : JsonSerializer.Deserialize(data.Span, RegisterJson.Default.MembershipRows)) ?? new MembershipRows();

    public byte[] ToBytes() => JsonSerializer.SerializeToUtf8Bytes(this, RegisterJson.Default.MembershipRows);

    /// <summary>Converts the rows to an Orleans table.</summary>
    /// <param name="tag">The value's ETag.</param>
    /// <param name="signsOfLife">The latest heartbeat time of each silo, used if it is newer than the silo's row.</param>
    public MembershipTableData ToTable(string tag, IReadOnlyDictionary<string, long> signsOfLife) => new(
        [.. Rows.Select(row => Tuple.Create(row.ToEntry(signsOfLife.GetValueOrDefault(row.Silo)), tag))],
        new TableVersion(Version, tag));
}

/// <summary>One silo's row.</summary>
internal sealed record MembershipRow
{
    /// <summary>The address and generation, formatted by <see cref="SiloAddress.ToParsableString"/>.</summary>
    public required string Silo { get; init; }

    /// <summary>The name of a <see cref="SiloStatus"/> value.</summary>
    public required string Status { get; init; }

    public IReadOnlyList<MembershipVote> Votes { get; init; } = [];

    public int GatewayPort { get; init; }

    public string? Host { get; init; }

    public string? Name { get; init; }

    public string? Role { get; init; }

    public DateTime Started { get; init; }

    public DateTime Alive { get; init; }

    public static MembershipRow From(MembershipEntry entry) => new()
    {
        Silo = entry.SiloAddress.ToParsableString(),
        Status = entry.Status.ToString(),
        Votes = [.. (entry.SuspectTimes ?? []).Select(static vote => new MembershipVote(vote.Item1.ToParsableString(), vote.Item2))],
        GatewayPort = entry.ProxyPort,
        Host = entry.HostName,
        Name = entry.SiloName,
        Role = entry.RoleName,
        Started = entry.StartTime,
        Alive = entry.IAmAliveTime,
    };

    public MembershipEntry ToEntry(long aliveTicks) => new()
    {
        SiloAddress = SiloAddress.FromParsableString(Silo),
        Status = Enum.Parse<SiloStatus>(Status),
        SuspectTimes = [.. Votes.Select(static vote => Tuple.Create(SiloAddress.FromParsableString(vote.Silo), vote.At))],
        ProxyPort = GatewayPort,
        HostName = Host!,
        SiloName = Name!,
        RoleName = Role!,
        StartTime = Started,
        IAmAliveTime = aliveTicks > Alive.Ticks ? new DateTime(aliveTicks, DateTimeKind.Utc) : Alive,
    };
}

/// <summary>A silo's vote to declare another silo dead.</summary>
internal sealed record MembershipVote(string Silo, DateTime At);
