using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Serialization;
using Orleans.Journaling;

namespace Grid.Journaling;

/// <summary>Describes a journal. It is stored as JSON, and every change of the journal replaces it.</summary>
/// <remarks>
/// The tags are random, so they never repeat after a delete or a restore, and a writer can recognize its own write after a lost reply.
/// </remarks>
internal sealed record JournalHeader
{
    private const int CurrentVersion = 1;
    private const int TagLength = 16;

    /// <summary>The version of the stored format.</summary>
    public required int Version { get; init; }

    /// <summary>The key of the Orleans journal format of the segments.</summary>
    public required string Format { get; init; }

    /// <summary>Changes with the segments. A writer that knows another value is stale.</summary>
    public required string ContentTag { get; init; }

    /// <summary>Changes with the properties.</summary>
    public required string PropertiesTag { get; init; }

    /// <summary>The number of segments.</summary>
    public required int Segments { get; init; }

    /// <summary>The size of the last snapshot, with which the segments start.</summary>
    public required long SnapshotBytes { get; init; }

    /// <summary>The size of all appends since the last snapshot.</summary>
    public required long AppendedBytes { get; init; }

    /// <summary>The caller's metadata.</summary>
    public required IReadOnlyDictionary<string, string> Properties { get; init; }

    [JsonIgnore]
    public long Bytes => SnapshotBytes + AppendedBytes;

    [JsonIgnore]
    public string ETag => $"{ContentTag}-{PropertiesTag}";

    /// <summary>Returns the header of a new, empty journal.</summary>
    public static JournalHeader Create(string format) => new()
    {
        Version = CurrentVersion,
        Format = format,
        ContentTag = NewTag(),
        PropertiesTag = NewTag(),
        Segments = 0,
        SnapshotBytes = 0,
        AppendedBytes = 0,
        Properties = JournalMetadata.Empty.Properties,
    };

    public static string NewTag() => RandomNumberGenerator.GetHexString(TagLength, lowercase: true);

    /// <exception cref="InvalidDataException">The header is corrupt.</exception>
    /// <exception cref="NotSupportedException">The header has an unknown version.</exception>
    public static JournalHeader Parse(ReadOnlySpan<byte> json, string id)
    {
        try
        {
            // Read the version first, because a later format can have other fields.
            int? version = JsonSerializer.Deserialize(json, JournalJsonContext.Default.HeaderVersion)?.Version;
            if (version != CurrentVersion)
                throw new NotSupportedException($"Journal '{id}' has the unknown format version '{version}'. Upgrade Grid.Journaling.");
            JournalHeader header = JsonSerializer.Deserialize(json, JournalJsonContext.Default.JournalHeader)!;
            return header is { Segments: >= 0, SnapshotBytes: >= 0, AppendedBytes: >= 0 }
                ? header
                : throw new JsonException("A size is negative.");
        }
        catch (JsonException error)
        {
            throw new InvalidDataException($"The header of journal '{id}' is corrupt: {error.Message} Restore it from a backup.", error);
        }
    }

    public byte[] ToJson() => JsonSerializer.SerializeToUtf8Bytes(this, JournalJsonContext.Default.JournalHeader);

    public IJournalMetadata ToMetadata() => new JournalMetadata(Format, ETag, Properties);
}

/// <summary>The field that every version of the header has.</summary>
internal sealed record HeaderVersion(int? Version);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, RespectNullableAnnotations = true)]
[JsonSerializable(typeof(HeaderVersion))]
[JsonSerializable(typeof(JournalHeader))]
internal sealed partial class JournalJsonContext : JsonSerializerContext;
