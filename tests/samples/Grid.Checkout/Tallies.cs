using Grid.Client;

namespace Grid.Checkout;

/// <summary>Counts visits under keys that are equal in both releases, although their types or instances differ.</summary>
internal sealed class Tallies(IGrid grid)
{
    private static readonly string[] Keyspaces = ["skus", "shelves", "aisles", "tills", "pairs", "days"];
    private static readonly KeyspaceOptions Normalized = new() { KeyEncoding = KeyEncoding.Normalized };

    public async Task CountAsync()
    {
        await CountAsync("skus", new Sku("north", 7));
        await CountAsync("shelves", new Shelf("north", 7));
        await CountAsync("aisles", new Aisle("north", 7));
#if NEXT
        await CountAsync("tills", new Register(7, "north"));
        await CountAsync("pairs", ("ada", new string("ada".AsSpan())));
        await CountAsync("days", new DateTime(2027, 1, 2, 0, 0, 0, DateTimeKind.Local));
#else
        await CountAsync("tills", new Till("north", 7));
        await CountAsync("pairs", ("ada", "ada"));
        await CountAsync("days", new DateTime(2027, 1, 2, 0, 0, 0, DateTimeKind.Unspecified));
#endif
    }

    /// <summary>Lists the values of all entries in each keyspace.</summary>
    public async Task<string> DescribeAsync()
    {
        List<string> lists = [];
        foreach (string name in Keyspaces)
        {
            long[] counts = await grid.GetKeyspace<byte[], long>(name).ScanAsync().Select(static entry => entry.Value).ToArrayAsync();
            lists.Add($"[{string.Join(',', counts)}]");
        }

        return string.Join(' ', lists);
    }

    private ValueTask<long> CountAsync<TKey>(string keyspace, TKey key)
        where TKey : notnull => grid.GetKeyspace<TKey, long>(keyspace, Normalized).IncrementAsync(key);
}
