using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Storage;

namespace Grid.Commands.Transactions;

/// <content>A call that lists the keys of a keyspace on all of its shards.</content>
internal sealed partial class Transaction
{
    private KeyListing? _listing;

    /// <summary>The listing of the running evaluation.</summary>
    public KeyListing Listing => _listing ??= new KeyListing(this);

    /// <summary>The pages of this shard that the running evaluation has read, or null if it has listed nothing.</summary>
    public List<KeyPage>? OwnPages => _listing?.OwnPages;

    /// <summary>The version of this shard's pages for the request of another shard. The owner sets it for each request.</summary>
    public ulong PageVersion { get; set; }

    /// <inheritdoc cref="KeyspaceRouting.Conversions"/>
    public long Conversions => _fence.Routing.Conversions;

    /// <summary>Matches a pattern, and counts the work.</summary>
    /// <exception cref="CommandException">The call must end.</exception>
    public bool IsMatch(ReadOnlySpan<byte> pattern, ReadOnlySpan<byte> text) => _work.IsMatch(pattern, text, MaxSteps);

    /// <exception cref="CommandException">Calls cannot use the keyspace.</exception>
    internal ShardRange ShardsOf(string keyspace) =>
        rules.ShardsOf(keyspace) is { Count: > 0 } shards ? shards : throw CommandException.CrossShard();

    /// <summary>Returns the value of a page, which is empty if the page has yet to be fetched.</summary>
    internal ReadOnlySpan<byte> ReadPage(KeyPage page)
    {
        if (page.Shard == ShardsOf(page.Keyspace).Own)
        {
            Listing.OwnPages.Add(page);
            return page.Read(this);
        }

        byte[] key = page.ToKey();
        OpenRemote(FindRemote(page.Shard, StagingKeyspace.Name, key, KeyHash.Compute(key))).TryGetString(out ReadOnlySpan<byte> value);
        return value;
    }
}
