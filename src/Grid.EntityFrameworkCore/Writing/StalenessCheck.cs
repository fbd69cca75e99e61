using Grid.Client;
using Grid.EntityFrameworkCore.Mapping;

namespace Grid.EntityFrameworkCore.Writing;

/// <summary>Rejects the updates of one transaction that may have been derived from older versions of their rows.</summary>
internal sealed class StalenessCheck(ConcurrencyToken[] tokens, TimestampResets resets)
{
    /// <summary>The tokens that writers have set. Each is a new version, unless a save hook turns out to manage it.</summary>
    private readonly List<(ConcurrencyToken Token, object Row, object Value)> _written = [];

    /// <summary>The rows whose timestamps are reset, unless a save hook turns out to set them.</summary>
    private readonly List<(object Row, object Original)> _reset = [];

    /// <summary>Returns a stale token of an update whose writer may set new ones, or null. Call this before the row is changed.</summary>
    /// <param name="row">The tracked row.</param>
    /// <param name="current">The row as Grid would load it now.</param>
    /// <param name="known">The row as Grid last saw it.</param>
    /// <param name="original">The value that the update has replaced.</param>
    /// <param name="value">The new value.</param>
    public ConcurrencyToken? FindStale(object row, object current, object known, object original, object value)
    {
        foreach (ConcurrencyToken token in tokens)
        {
            bool isOwn = !(token.IsGenerated && token.IsUnsetIn(value)) && !token.IsSameIn(original, value);
            if (!token.IsSameIn(current, isOwn && token.IsGenerated ? value : known))
                return token;
            if (!isOwn || token.IsGenerated)
                continue;
            if (token.IsOlderIn(value, original))
                return token;
            _written.Add((token, row, value));
        }

        return null;
    }

    /// <summary>Notes an update that must not reset a timestamp.</summary>
    public void ForbidResets(object row, object original, object value)
    {
        if (resets.Find(original, value).Any())
            _reset.Add((row, original));
    }

    /// <summary>Call this after <c>SaveChanges</c>. If a hook has replaced a writer's token, that token was an old one.</summary>
    public void CheckSaved()
    {
        foreach ((ConcurrencyToken token, object row, object value) in _written)
        {
            if (!token.IsSameIn(row, value))
                throw new RowConflictException(token.DescribeStale());
        }

        if (_reset.SelectMany(update => resets.Find(update.Original, update.Row)).FirstOrDefault() is { } timestamp)
        {
            throw new BackingStoreRejectedException(
                $"The value would reset {timestamp.FullName()}, which a save hook or the database may have set since the value was created. "
                + "To edit the entry or to reset the timestamp, use UpdateAsync.");
        }
    }
}
