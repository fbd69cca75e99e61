using Grid.Client;
using Grid.EntityFrameworkCore.Mapping;
using Microsoft.EntityFrameworkCore.Metadata;

namespace Grid.EntityFrameworkCore.Writing;

/// <summary>Rejects the updates of one transaction that were derived from older versions of their rows.</summary>
internal sealed class ConcurrencyCheck(IProperty[] tokens)
{
    /// <summary>The tokens that writers have set. Each is a new version, unless a save hook turns out to manage it.</summary>
    private readonly List<(IProperty Token, object Row, object Value)> _written = [];

    public static BackingStoreRejectedException Stale(IProperty token) =>
        new($"The concurrency token {token.Name} is stale, because the row has changed since the value was read. Read it again.");

    /// <summary>Returns a stale token of an update, or null. Call this before the row is changed.</summary>
    /// <param name="row">The tracked row.</param>
    /// <param name="current">The row as Grid would load it now.</param>
    /// <param name="known">The row as Grid last saw it.</param>
    /// <param name="original">The value that the update has replaced.</param>
    /// <param name="value">The new value.</param>
    public IProperty? FindStale(object row, object current, object known, object original, object value)
    {
        foreach (IProperty token in tokens)
        {
            bool isGenerated = token.ValueGenerated.HasFlag(ValueGenerated.OnUpdate);
            object? written = token.ValueIn(value);
            bool isUnset = isGenerated && (Equals(written, token.Sentinel) || written is byte[] { Length: 0 });
            bool isOwn = !isUnset && !token.IsSameIn(original, value);
            if (!token.IsSameIn(current, isOwn && isGenerated ? value : known))
                return token;
            if (!isOwn || isGenerated)
                continue;
            if (IsAscending(token) && Comparer<object>.Default.Compare(written, token.ValueIn(original)) < 0)
                return token;
            _written.Add((token, row, value));
        }

        return null;
    }

    /// <summary>Call this after <c>SaveChanges</c>. If a hook has replaced a writer's token, that token was an old one.</summary>
    public void CheckSaved()
    {
        foreach ((IProperty token, object row, object value) in _written)
        {
            if (!token.IsSameIn(row, value))
                throw Stale(token);
        }
    }

    /// <summary>Any column can be a token, such as a balance, so only timestamps and version numbers are known never to decrease.</summary>
    private static bool IsAscending(IProperty token) => token.ClrType == typeof(DateTime) || token.ClrType == typeof(DateTimeOffset)
        || (token.ClrType.IsPrimitive && token.Name.Contains("version", StringComparison.OrdinalIgnoreCase));
}
