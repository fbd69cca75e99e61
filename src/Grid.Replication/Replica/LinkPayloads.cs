using Grid.Formats;
using Grid.Formats.Binary;
using Grid.Formats.Links;
using Grid.Formats.Mutations;
using Grid.Replication.Links;
using Grid.Replication.Log;

namespace Grid.Replication.Replica;

/// <summary>Validates the payloads that a replica receives, and classifies their faults.</summary>
internal static class LinkPayloads
{
    /// <exception cref="LinkFormatException">The announcement is malformed.</exception>
    public static SyncAnnouncement ReadAnnouncement(in LinkItem item, ReadOnlySpan<byte> body)
    {
        try
        {
            return SyncAnnouncement.Read(item, body);
        }
        catch (MalformedException malformed)
        {
            throw new LinkFormatException(PayloadFault.Corrupt, malformed.Message);
        }
    }

    /// <summary>Verifies that the mutations can be parsed before they enter the log.</summary>
    /// <exception cref="LinkFormatException">The mutations are malformed or do not match the item's header.</exception>
    public static void CheckIntact(in LogSlice slice)
    {
        ReadOnlySpan<byte> rest = slice.Bytes;
        for (int i = 0; i < slice.Count; i++)
        {
            if (rest.IsEmpty)
                throw new LinkFormatException(PayloadFault.Truncated, $"An item of {slice.Count} mutations ends after {i} of them.");
            rest = rest[LengthOfFirst(rest)..];
        }

        if (!rest.IsEmpty || slice.Count == 0)
            throw new LinkFormatException(PayloadFault.Corrupt, $"{rest.Length} bytes remain after {slice.Count} mutations.");
    }

    /// <summary>Returns the event that reports a fault in a snapshot.</summary>
    public static ReplicaEvent LoadEventOf(PayloadFault fault) => fault switch
    {
        PayloadFault.Truncated => ReplicaEvent.LoadTruncated,
        PayloadFault.Corrupt => ReplicaEvent.LoadCorrupt,
        PayloadFault.Incompatible => ReplicaEvent.LoadIncompatible,
        PayloadFault.LimitExceeded => ReplicaEvent.LoadOverLimit,
        _ => throw new ArgumentOutOfRangeException(nameof(fault), fault, "Unknown payload fault."),
    };

    /// <summary>Returns the event that reports a fault in the command stream.</summary>
    public static ReplicaEvent CommandEventOf(PayloadFault fault) => fault switch
    {
        PayloadFault.Truncated => ReplicaEvent.CommandsTruncated,
        PayloadFault.Corrupt => ReplicaEvent.CommandsCorrupt,
        PayloadFault.Incompatible => ReplicaEvent.CommandsIncompatible,
        PayloadFault.LimitExceeded => ReplicaEvent.CommandsOverLimit,
        _ => throw new ArgumentOutOfRangeException(nameof(fault), fault, "Unknown payload fault."),
    };

    private static int LengthOfFirst(ReadOnlySpan<byte> mutations)
    {
        try
        {
            return Mutation.LengthOf(mutations);
        }
        catch (MalformedException malformed)
        {
            throw new LinkFormatException(PayloadFault.Corrupt, malformed.Message);
        }
    }
}
