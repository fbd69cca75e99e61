using System.Text;
using Grid.Client.Security;
using Grid.Formats.Binary;
using Grid.Formats.Operations;

namespace Grid.Security;

/// <summary>A destructive operation in a batch.</summary>
/// <param name="What">The description for the audit log.</param>
/// <param name="Client">The number of the client.</param>
/// <param name="Shard">The shard of the batch.</param>
/// <param name="Number">Distinguishes another clear of the shard from a retry. It is 0 for operations on single entries.</param>
internal sealed record DestructiveOperation(string What, ulong Client, int Shard, long Number);

/// <summary>Finds the operations that belong in the audit log: clears, and discards of unsaved changes or dead letters.</summary>
internal static class DestructiveOperations
{
    /// <summary>Each argument of a command follows its length.</summary>
    private static ReadOnlySpan<byte> StoreDiscard => "\u0012GRID.STORE.DISCARD"u8;

    private static ReadOnlySpan<byte> StreamDelete => "\u0004XDEL"u8;

    /// <summary>Returns the destructive operations that are not marked as refused. Allocates nothing if there are none.</summary>
    public static List<DestructiveOperation>? Find(in BatchBytes batch)
    {
        if (RequestHeader.ReadCount(batch.Span) is not (> 0 and int count))
            return null;
        List<DestructiveOperation>? found = null;
        try
        {
            OperationReader reader = new(batch.Span, count);
            while (reader.TryReadAfterPlain(out Operation operation))
            {
                if (operation.IsRefused || Describe(operation) is not { } what)
                    continue;
                RequestHeader header = RequestHeader.Read(batch.Span, out _);
                (found ??= []).Add(new(what, header.Client, header.Shard, operation.IsCommand ? 0 : operation.Number));
            }
        }
        catch (MalformedException)
        {
            // The shard stops reading at the same point and reports the error to the client.
        }

        return found;
    }

    /// <summary>Returns the text for the audit log, or null if the operation is not destructive.</summary>
    public static string? Describe(in Operation operation) => operation.Kind switch
    {
        OperationKind.Clear => IAuditLog.DescribeClear(Encoding.UTF8.GetString(operation.Keyspace)),
        OperationKind.WriteCommand => DescribeCommand(operation),
        _ => null,
    };

    private static string? DescribeCommand(in Operation operation)
    {
        if (operation.Value.StartsWith(StoreDiscard))
            return $"discard unsaved changes of keyspace '{Encoding.UTF8.GetString(operation.Keyspace)}'";
        bool isQueue = operation.Keyspace.StartsWith("grid-queue:"u8) || operation.Keyspace.StartsWith("orleans:streams:"u8);
        return isQueue && RemovesDeadLetter(operation.Value)
            ? $"discard or replay dead letters of keyspace '{Encoding.UTF8.GetString(operation.Keyspace)}'"
            : null;
    }

    /// <summary>Searches the bytes, because the deletion can be nested in a batch. The key of a queue has a length of one byte.</summary>
    private static bool RemovesDeadLetter(ReadOnlySpan<byte> command)
    {
        while (command.IndexOf(StreamDelete) is >= 0 and int start)
        {
            command = command[(start + StreamDelete.Length)..];
            if (command is [var length, .. var rest] && length <= rest.Length && rest[..length].EndsWith("}:dead"u8))
                return true;
        }

        return false;
    }
}
