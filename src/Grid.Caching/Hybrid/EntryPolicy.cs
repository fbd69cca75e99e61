using Grid.Client;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Options;

namespace Grid.Caching.Hybrid;

/// <summary>The effective options of a call: its own, completed with the application's defaults.</summary>
/// <param name="Flags">The flags.</param>
/// <param name="Expiration">The lifetime in the grid, at most the grid's limit. With zero or less, a new value is not cached.</param>
/// <param name="LocalExpiration">The lifetime in a node's memory; null for the remaining lifetime in the grid.</param>
internal readonly record struct EntryPolicy(HybridCacheEntryFlags Flags, TimeSpan Expiration, TimeSpan? LocalExpiration)
{
    private const string DotNetOptionsType = "Microsoft.Extensions.Caching.Hybrid.HybridCacheOptions, Microsoft.Extensions.Caching.Hybrid";

    /// <summary>Tests whether the caller can deserialize an entry. It is null until one has failed, so that a hit is read once.</summary>
    public Predicate<CachedEntry>? IsReadable { get; init; }

    /// <summary>Whether the caller has already waited for one load, so that any other began after its call.</summary>
    public bool HasWaitedForLoad { get; init; }

    /// <summary>Whether a new value is written to the grid.</summary>
    public bool WritesToGrid => !Has(HybridCacheEntryFlags.DisableDistributedCacheWrite) && Expiration > TimeSpan.Zero;

    /// <summary>Returns the policy for calls without options. Grid's options take precedence over .NET's.</summary>
    public static EntryPolicy CreateDefault(GridHybridCacheOptions options, IServiceProvider services)
    {
        HybridCacheEntryOptions? dotNet = FindDefaultEntryOptions(services);
        return new EntryPolicy(
            dotNet?.Flags ?? HybridCacheEntryFlags.None,
            Limit(options.ExplicitExpiration ?? dotNet?.Expiration ?? options.Expiration),
            options.LocalCacheExpiration ?? dotNet?.LocalCacheExpiration);
    }

    /// <summary>Applies the options of a call. As in .NET's cache, its expiration also overrides the default local expiration.</summary>
    public EntryPolicy With(HybridCacheEntryOptions? options) => options is null
        ? this
        : new(options.Flags ?? Flags, Limit(options.Expiration ?? Expiration), options.LocalCacheExpiration ?? options.Expiration ?? LocalExpiration);

    public bool Has(HybridCacheEntryFlags flag) => (Flags & flag) != 0;

    /// <summary>Returns the lifetime in a node's memory, at most <paramref name="limit"/>; zero if the entry is not cached there.</summary>
    public TimeSpan LocalLifetime(TimeSpan limit) =>
        Has(HybridCacheEntryFlags.DisableLocalCacheWrite) ? TimeSpan.Zero : LocalExpiration < limit ? LocalExpiration.Value : limit;

    private static TimeSpan Limit(TimeSpan lifetime) => lifetime < GridLimits.TimeToLiveMax ? lifetime : GridLimits.TimeToLiveMax;

    /// <summary>
    /// Reads <c>HybridCacheOptions.DefaultEntryOptions</c> by reflection, because its package is not a dependency of this one.
    /// </summary>
    private static HybridCacheEntryOptions? FindDefaultEntryOptions(IServiceProvider services) =>
        Type.GetType(DotNetOptionsType, throwOnError: false) is { } type
        && services.GetService(typeof(IOptions<>).MakeGenericType(type)) is IOptions<object> options
            ? type.GetProperty("DefaultEntryOptions")?.GetValue(options.Value) as HybridCacheEntryOptions
            : null;
}
