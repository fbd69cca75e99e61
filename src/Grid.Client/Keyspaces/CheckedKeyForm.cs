using System.Buffers;
using Grid.Client.Serialization;
using Grid.Client.TypeChanges;

namespace Grid.Client.Keyspaces;

/// <summary>Serializes the keys of a keyspace that declares no encoding, and warns once if their entries can become unreachable.</summary>
internal sealed class CheckedKeyForm<T>(Form<T> serialized, string keyspace, TypeGuard guard) : Form<T>
{
    private const string Remedy =
        "In all of its clients, set KeyspaceOptions.KeyEncoding to Normalized, and call MigrateKeysAsync once while they are stopped. " +
        "To accept the risk instead, set it to Serialized";

    private static readonly bool HasCustomPart = KeyContracts.HasCustomPart(typeof(T));

    private volatile bool _hasWarned;

    /// <summary>Whether a key of the type can need the warning.</summary>
    public static bool IsNeeded { get; } = HasCustomPart || KeyParts.CanDiffer(typeof(T));

    public override void Write(T value, IBufferWriter<byte> destination)
    {
        if (!_hasWarned && FindRisk(value) is { } risk)
        {
            _hasWarned = true;
            guard.WarnOfKeys(keyspace, typeof(T), $"{risk}. {Remedy}");
        }

        serialized.Write(value, destination);
    }

    public override T Read(ReadOnlySpan<byte> source) => serialized.Read(source);

    private string? FindRisk(T key) =>
        HasCustomPart ? "a change of their type or of the host's serializers can hide entries, and so can a different time zone or scale"
        : !KeyNormalizer<T>.IsNormal(key, tracksReferences: serialized is CodecForm<T>)
            ? "an equal key can address another entry, because the bytes depend on instances, order, time zones or trailing zeros"
            : null;
}
