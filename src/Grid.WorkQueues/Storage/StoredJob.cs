using System.Text;
using Grid.Client;

namespace Grid.WorkQueues.Storage;

/// <summary>
/// A job as the queue stores it, whether it is ready, delayed or a dead letter. The project's README describes the format.
/// </summary>
internal sealed record StoredJob(Guid Id, DateTimeOffset EnqueuedAt, ReadOnlyMemory<byte> Payload)
{
    public const int MaxTraceStateLength = 512;

    private const byte Version = 1;
    private const int MaxErrorLength = 1000;
    private const int MaxDetailsLength = 8000;
    private const char DetailsSeparator = '\f';
    private const int IdBytes = 16;
    private const byte IsolatedFlag = 1;
    private const byte CorruptFlag = 2;

    /// <summary>The number of attempts that have failed or were lost with their worker.</summary>
    public int Attempts { get; init; }

    /// <summary>Whether the job must run alone, to show whether it is the one that kills its worker.</summary>
    public bool IsIsolated { get; init; }

    /// <summary>Whether the entry could not be decoded. The payload is then the whole entry, which a replay restores.</summary>
    public bool IsCorrupt { get; init; }

    public JobTag Tag { get; init; }

    /// <summary>Differs for each use of a key. Handlers store it, so this function must not change.</summary>
    public Guid IdempotencyKey => JobKeys.HasMarker(Id)
        ? JobKeys.IdOf($"{Id:N}", FormattableString.Invariant($"{EnqueuedAt.ToUnixTimeMilliseconds()}/{Tag.Number}"))
        : Id;

    public string TraceParent { get; init; } = "";

    public string TraceState { get; init; } = "";

    public string Error { get; private init; } = "";

    /// <summary>The exception with its stack trace, or an empty string. It is stored as the end of the error.</summary>
    public string ErrorDetails { get; private init; } = "";

    /// <summary>Decodes an entry. An unreadable one becomes a corrupt job, so that it cannot block the queue.</summary>
    public static StoredJob From(GridStreamEntry<byte[]> entry) => entry.Error is { } error ? Corrupt([], error) : FromBytes(entry.Value);

    public static StoredJob FromBytes(byte[] bytes)
    {
        try
        {
            return Decode(bytes);
        }
        catch (Exception error) when (error is IOException or FormatException or ArgumentException)
        {
            return Corrupt(bytes, error);
        }
    }

    /// <summary>Returns the bytes with which a delayed job can begin.</summary>
    public static byte[][] PrefixesOf(Guid id) =>
        [[Version, 0, .. id.ToByteArray(bigEndian: true)], [Version, IsolatedFlag, .. id.ToByteArray(bigEndian: true)]];

    public StoredJob WithError(string error, string details = "") => this with
    {
        Error = error[..Math.Min(error.Length, MaxErrorLength)].Replace(DetailsSeparator, ' '),
        ErrorDetails = details[..Math.Min(details.Length, MaxDetailsLength)],
    };

    /// <summary>Returns the entry that replays this dead letter.</summary>
    public byte[] EncodeForReplay() =>
        IsCorrupt ? Payload.ToArray() : (WithError("") with { Attempts = 0, IsIsolated = false }).Encode();

    public byte[] Encode()
    {
        using MemoryStream bytes = new(Payload.Length + 128);
        using BinaryWriter writer = new(bytes, Encoding.UTF8);
        writer.Write(Version);
        writer.Write((byte)((IsIsolated ? IsolatedFlag : 0) | (IsCorrupt ? CorruptFlag : 0)));
        writer.Write(Id.ToByteArray(bigEndian: true));
        writer.Write(EnqueuedAt.ToUnixTimeMilliseconds());
        writer.Write(Attempts);
        writer.Write(TraceParent);
        writer.Write(Tag.Join(TraceState, Id));
        writer.Write(ErrorDetails.Length == 0 ? Error : $"{Error}{DetailsSeparator}{ErrorDetails}");
        writer.Write(Payload.Span);
        return bytes.ToArray();
    }

    private static StoredJob Corrupt(byte[] bytes, Exception error) =>
        new StoredJob(Guid.Empty, DateTimeOffset.UnixEpoch, bytes) { IsCorrupt = true }
            .WithError($"The entry is not a job that this version can read: {error.Message}");

    private static StoredJob Decode(byte[] bytes)
    {
        using BinaryReader reader = new(new MemoryStream(bytes), Encoding.UTF8);
        byte version = reader.ReadByte();
        if (version != Version)
            throw new FormatException($"Its format version is {version}.");
        byte flags = reader.ReadByte();
        Guid id = new(reader.ReadBytes(IdBytes), bigEndian: true);
        DateTimeOffset enqueuedAt = DateTimeOffset.FromUnixTimeMilliseconds(reader.ReadInt64());
        int attempts = reader.ReadInt32();
        if (attempts is < 0 or int.MaxValue)
            throw new FormatException($"Its number of attempts is {attempts}.");
        string traceParent = reader.ReadString();
        (JobTag tag, string traceState) = JobTag.Split(reader.ReadString(), id);
        string[] error = reader.ReadString().Split(DetailsSeparator, 2);
        return new StoredJob(id, enqueuedAt, bytes.AsMemory((int)reader.BaseStream.Position))
        {
            Attempts = attempts,
            IsIsolated = (flags & IsolatedFlag) != 0,
            IsCorrupt = (flags & CorruptFlag) != 0,
            Tag = tag,
            TraceParent = traceParent,
            TraceState = traceState,
            Error = error[0],
            ErrorDetails = error is [_, var details] ? details : "",
        };
    }
}
