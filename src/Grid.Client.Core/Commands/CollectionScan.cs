using System.Runtime.CompilerServices;
using Grid.Formats.Commands;

namespace Grid.Client.Commands;

/// <summary>Enumerates hashes, sets and sorted sets. Each page starts after the last field or member of the previous one.</summary>
internal static class CollectionScan
{
    private const int MaxPageSize = 100_000;

    public static void CheckPageSize(int pageSize)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(pageSize);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(pageSize, MaxPageSize);
    }

    /// <summary>Validates the arguments eagerly and returns the lazy enumeration.</summary>
    public static IAsyncEnumerable<T> ByKey<T>(
        GridCollection collection, string type, int pageSize, ReplyReader<T> readElement, object? state, CallOptions options,
        CancellationToken token, byte[]? startAfter = null)
    {
        CheckPageSize(pageSize);
        return Enumerate(token);

        async IAsyncEnumerable<T> Enumerate([EnumeratorCancellation] CancellationToken loopToken)
        {
            ReplyParser<(List<T>, byte[]?)> parser = new((ref reply, state) => ReadPage(ref reply, readElement, state));
            byte[]? after = startAfter;
            do
            {
                CommandBuilder command = collection.Command("GRID.ITEMS"u8).Add(type).Add(pageSize).AddIf(after is not null, after);
                (List<T> page, after) = await collection.Read(command, parser, state, options, loopToken).ConfigureAwait(false);
                foreach (T element in page)
                    yield return element;
            }
            while (after is not null);
        }
    }

    /// <returns>The elements, and the last field or member if more follow.</returns>
    private static (List<T> Elements, byte[]? Last) ReadPage<T>(ref RespReader reply, ReplyReader<T> readElement, object? state)
    {
        reply.Read();
        bool hasMore = reply.Read().Number != 0;
        reply.Read();
        List<T> elements = [];
        RespReader last = reply;
        while (!reply.Rest.IsEmpty)
        {
            last = reply;
            elements.Add(readElement(ref reply, state));
        }

        return (elements, hasMore ? last.Read().Text.ToArray() : null);
    }
}
