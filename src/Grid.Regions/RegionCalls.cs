using Grid.Replication.Regions;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>Converts between the engine's types and those of the calls between clusters.</summary>
internal static class RegionCalls
{
    public static CursorCall ToCall(this LogCursor cursor) => new(cursor.Shard, cursor.Mark, cursor.After, cursor.Prepares);

    public static PageCall ToCall(this RangePage page) => new(page.Keyspace, page.Bits, page.First, page.Count);

    public static LogCursor ToCursor(this CursorCall call) => new(call.Shard, call.Mark, call.After, call.Prepares ?? []);

    /// <exception cref="ArgumentException">The ranges are invalid.</exception>
    public static RangePage ToPage(this PageCall call)
    {
        RangePage page = new(call.Keyspace, call.Bits, call.First, call.Count);
        return page.IsValid ? page : throw new ArgumentException($"{call} is not a valid page of ranges.");
    }
}
