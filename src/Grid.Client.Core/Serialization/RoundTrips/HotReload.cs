using System.Collections.Concurrent;
using System.Reflection.Metadata;
using System.Runtime.CompilerServices;
using Grid.Client.Serialization.RoundTrips;

[assembly: MetadataUpdateHandler(typeof(HotReload))]

namespace Grid.Client.Serialization.RoundTrips;

/// <summary>Discards the cached descriptions of an application's types after hot reload has changed them. Thread-safe.</summary>
internal static class HotReload
{
    private static readonly ConditionalWeakTable<object, Action> Caches = [];

    /// <summary>Calls <paramref name="clear"/> after each update, for as long as the cache is alive.</summary>
    public static TCache Track<TCache>(TCache cache, Action<TCache> clear)
        where TCache : class
    {
        Caches.Add(cache, () => clear(cache));
        return cache;
    }

    /// <summary>Returns a dictionary that is cleared after each update.</summary>
    public static ConcurrentDictionary<Type, T> CreateCache<T>() => Track(new ConcurrentDictionary<Type, T>(), static all => all.Clear());

    /// <summary>Called by the runtime's agent after System.Text.Json has cleared its own caches.</summary>
    internal static void UpdateApplication(Type[]? _)
    {
        foreach (KeyValuePair<object, Action> cache in Caches)
            cache.Value();
    }
}
