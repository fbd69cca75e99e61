using System.Buffers;
using System.IO.Pipelines;
using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Options;

namespace Grid.Caching;

/// <summary>Stores the pages of ASP.NET Core output caching in a keyspace.</summary>
/// <remarks>
/// Thread-safe. Each tag is an entry that holds a unique mark, and a page records the marks that its tags had when it was stored. Evicting
/// a tag deletes its entry, which invalidates all of its pages with one write.
/// </remarks>
internal sealed class GridOutputCacheStore(IGrid grid, IOptions<GridOutputCacheOptions> settings) : IOutputCacheBufferStore
{
    /// <summary>Unused tags expire after this time. The pages of a tag that is still in use are then regenerated once.</summary>
    private static readonly TimeSpan TagLifetime = TimeSpan.FromDays(30);

    private readonly IKeyspace _pages = grid.GetKeyspace(settings.Value.Keyspace, settings.Value.KeyspaceOptions);

    private readonly IKeyspace<byte[], Guid> _tags =
        grid.GetKeyspace<byte[], Guid>($"{settings.Value.Keyspace}.tags", settings.Value.KeyspaceOptions);

    /// <summary>Whether an optional grid is down. Pages are then generated and not stored, but an eviction still throws.</summary>
    private bool IsBypassed => Keyspace.OutagesOf(_pages) is { RejectsAll: true };

    public async ValueTask<byte[]?> GetAsync(string key, CancellationToken cancellationToken)
    {
        // A call that fails may still use its buffer, which is therefore left to the garbage collector.
        PooledBuffer entry = PooledBuffer.Rent(0);
        byte[]? page = (await FindAsync(key, entry, cancellationToken).ConfigureAwait(false))?.ToArray();
        entry.Release();
        return page;
    }

    public async ValueTask<bool> TryGetAsync(string key, PipeWriter destination, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(destination);
        PooledBuffer entry = PooledBuffer.Rent(0);
        ReadOnlyMemory<byte>? found = await FindAsync(key, entry, cancellationToken).ConfigureAwait(false);
        if (found is { } page)
            await destination.WriteAsync(page, cancellationToken).ConfigureAwait(false);
        entry.Release();
        return found is not null;
    }

    public ValueTask SetAsync(string key, byte[] value, string[]? tags, TimeSpan validFor, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(value);
        return SetAsync(key, new ReadOnlySequence<byte>(value), tags, validFor, cancellationToken);
    }

    public async ValueTask SetAsync(string key, ReadOnlySequence<byte> value, ReadOnlyMemory<string> tags, TimeSpan validFor, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (validFor <= TimeSpan.Zero)
        {
            // The page has already expired, but it still replaces the stored one.
            await _pages.DeleteAsync(KeyOf(key), cancellationToken: cancellationToken).ConfigureAwait(false);
            return;
        }

        if (IsBypassed)
            return;
        TagMark[] marks = await Task.WhenAll(tags.ToArray().Select(tag => MarkAsync(tag, cancellationToken))).ConfigureAwait(false);
        SetOptions expiry = SetOptions.ExpireAfter(validFor < GridLimits.TimeToLiveMax ? validFor : GridLimits.TimeToLiveMax);
        await WriteAsync(key, marks, value, expiry, cancellationToken).ConfigureAwait(false);
    }

    public async ValueTask EvictByTagAsync(string tag, CancellationToken cancellationToken) =>
        await _tags.DeleteAsync(KeyOf(tag), cancellationToken: cancellationToken).ConfigureAwait(false);

    private static byte[] KeyOf(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return StoredNames.KeyOf(name);
    }

    /// <summary>Returns a tag with its mark, and creates one if the tag has none.</summary>
    private async Task<TagMark> MarkAsync(string tag, CancellationToken token) =>
        new(tag, (await _tags.GetOrAddAsync(KeyOf(tag), Guid.NewGuid(), TagLifetime, default, token).ConfigureAwait(false)).Value);

    private ValueTask<SetResult> WriteAsync(
        string key, TagMark[] marks, ReadOnlySequence<byte> page, SetOptions expiry, CancellationToken token)
    {
        PooledBuffer entry = PooledBuffer.Rent(checked(TagMark.MaxSizeOf(marks) + (int)page.Length));
        try
        {
            TagMark.Write(marks, entry);
            foreach (ReadOnlyMemory<byte> part in page)
                entry.Write(part.Span);
            return _pages.SetAsync(KeyOf(key), entry.Span, expiry, cancellationToken: token);
        }
        finally
        {
            // The keyspace has copied the bytes.
            entry.Release();
        }
    }

    /// <summary>Reads an entry into a buffer. Returns its page, or null if there is none or one of its tags was evicted.</summary>
    private async ValueTask<ReadOnlyMemory<byte>?> FindAsync(string key, PooledBuffer entry, CancellationToken token)
    {
        if (IsBypassed || !await _pages.GetAsync(KeyOf(key), entry, cancellationToken: token).ConfigureAwait(false))
            return null;
        SpanReader reader = new(entry.Span);
        TagMark[] marks = TagMark.Read(ref reader);
        ReadOnlyMemory<byte> page = entry.Memory[reader.Position..];
        byte[][] tags = Array.ConvertAll(marks, static mark => KeyOf(mark.Tag));
        GridValue<Guid>[] now = tags.Length == 0 ? [] : await _tags.GetManyAsync(tags, cancellationToken: token).ConfigureAwait(false);
        for (int i = 0; i < marks.Length; i++)
        {
            if (now[i].OrElse(Guid.Empty) != marks[i].Mark)
                return null;
        }

        return page;
    }
}
