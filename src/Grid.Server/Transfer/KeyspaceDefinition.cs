using System.Text.Json;
using System.Text.Json.Serialization;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Keyspaces;
using Grid.Formats.Queries;
using Grid.Silo.Cuts;

namespace Grid.Server.Transfer;

/// <summary>What a cluster stores about a keyspace apart from its entries. Persisted as JSON in backups and exports.</summary>
internal sealed record KeyspaceDefinition
{
    private static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web)
    {
        RespectNullableAnnotations = true,
        Converters = { new JsonStringEnumConverter(JsonNamingPolicy.CamelCase, allowIntegerValues: false) },
    };

    /// <summary>The AUX field that holds a definition in an export.</summary>
    public static ReadOnlySpan<byte> FieldName => RdbExport.DefinitionField;

    public required string Name { get; init; }

    public bool SingleShard { get; init; }

    /// <summary>The prefix rules, or null if there are none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<string>? PrefixRules { get; init; }

    /// <summary>The limits and lifetimes, or null if there are none or they come from the silos' configuration.</summary>
    public KeyspaceSettings? Limits { get; init; }

    /// <summary>The index definitions in their stored form.</summary>
    public IReadOnlyList<byte[]> Indexes { get; init; } = [];

    /// <summary>Returns only the limits and lifetimes of settings, or null if they have none.</summary>
    public static KeyspaceSettings? LimitsOf(KeyspaceSettings settings) =>
        settings.WithoutRouting() with { Version = null } is var limits && limits != new KeyspaceSettings() ? limits : null;

    /// <summary>Reads the definitions of all keyspaces that have one. A failure only warns, because the entries matter more.</summary>
    /// <returns>The definitions in name order, or null if they cannot be read.</returns>
    public static async Task<IReadOnlyList<KeyspaceDefinition>?> TryReadAllAsync(
        IGrid grid, IGridOperatorGrain cluster, Action<string> note, CancellationToken cancellation)
    {
        try
        {
            return await ReadAllAsync(grid, cluster, cancellation);
        }
        catch (Exception failure) when (failure is GridException or OrleansException or TimeoutException)
        {
            note($"warning: only entries are written, without indexes, limits and routing: {failure.Message}");
            return null;
        }
    }

    /// <summary>Reads the definitions of all keyspaces that have one, in name order.</summary>
    public static async Task<IReadOnlyList<KeyspaceDefinition>> ReadAllAsync(
        IGrid grid, IGridOperatorGrain cluster, CancellationToken cancellation)
    {
        KeyspacePage page = await cluster.GetKeyspacesAsync(null).WaitAsync(cancellation);
        List<KeyspaceDefinition> all = [];
        foreach (string name in page.Defined!.Order(StringComparer.Ordinal))
            all.Add(await ReadAsync(grid, name, cancellation));
        return [.. all.Where(static one => one is not { SingleShard: false, PrefixRules: null, Limits: null, Indexes.Count: 0 })];
    }

    /// <exception cref="GridException">The cluster did not respond, or the user may not view it.</exception>
    public static async Task<KeyspaceDefinition> ReadAsync(IGrid grid, string name, CancellationToken cancellation)
    {
        KeyspaceSettings settings = await grid.GetKeyspaceSettingsAsync(name, cancellation);
        IndexDefinition[] indexes = await ((Keyspace)grid.GetKeyspace(name)).Indexes!.GetIndexesAsync(name, cancellation);
        return new KeyspaceDefinition
        {
            Name = name,
            SingleShard = settings.SingleShard is true,
            PrefixRules = settings.PrefixRules,
            Limits = settings.Version > 0 ? LimitsOf(settings) : null,

            // The state of a unique index has no meaning in another cluster.
            Indexes = [.. indexes.Select(static index => (index.Unique is null ? index : index with { Unique = new() }).Encode())],
        };
    }

    /// <summary>Parses the value of the AUX field, or returns null if it is invalid.</summary>
    public static KeyspaceDefinition? TryParse(ReadOnlySpan<byte> json)
    {
        try
        {
            return JsonSerializer.Deserialize<KeyspaceDefinition>(json, Json);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    public byte[] ToJson() => JsonSerializer.SerializeToUtf8Bytes(this, Json);
}
