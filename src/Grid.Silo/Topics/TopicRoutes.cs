using Grid.Client.Topics;
using Grid.Formats.Commands;

namespace Grid.Silo.Topics;

/// <summary>The subscriptions of the whole cluster: this silo's subscribers, and the number of subscribers on each other silo.</summary>
/// <remarks>Not thread-safe; <see cref="TopicHub"/> holds its lock.</remarks>
internal sealed class TopicRoutes
{
    private readonly Dictionary<TopicFilter, TopicRoute> _channels = [];
    private readonly Dictionary<TopicFilter, TopicRoute> _patterns = [];
    private readonly List<TopicRoute> _matches = [];

    /// <summary>The number of subscriptions on this silo.</summary>
    public int LocalCount { get; private set; }

    public IEnumerable<TopicRoute> All => _channels.Values.Concat(_patterns.Values);

    public int PatternCount => _patterns.Count;

    public IEnumerable<byte[]> ChannelNames(bool isSharded) =>
        _channels.Keys.Where(filter => filter.IsSharded == isSharded).Select(static filter => filter.Name);

    public TopicRoute? Find(TopicFilter filter) => TableOf(filter).GetValueOrDefault(filter);

    /// <summary>Returns the pattern or the two channels of a subscription update.</summary>
    public static TopicFilter[] FiltersOf(TopicEntry update) => update.Kind == TopicEntryKind.Pattern
        ? [new(update.Name!, IsPattern: true)]
        : [new(update.Name!), new(update.Name!, IsSharded: true)];

    /// <summary>Returns the entry that announces this silo's subscriptions to a pattern, or to both channels of a name.</summary>
    public TopicEntry UpdateOf(TopicFilter filter)
    {
        int count = Find(filter with { IsSharded = false })?.LocalCount ?? 0;
        if (filter.IsPattern)
            return new(TopicEntryKind.Pattern, filter.Name, Count: count);
        int sharded = Find(filter with { IsSharded = true })?.LocalCount ?? 0;
        return new(TopicEntryKind.Channel, filter.Name, Count: count + sharded, ShardCount: sharded);
    }

    /// <summary>Returns the routes that match a channel. The list is valid until the next call.</summary>
    public List<TopicRoute> Match(byte[] channel, bool isSharded)
    {
        _matches.Clear();
        if (_channels.TryGetValue(new TopicFilter(channel, IsSharded: isSharded), out TopicRoute? exact))
            _matches.Add(exact);
        if (isSharded)
            return _matches;
        foreach (TopicRoute route in _patterns.Values)
        {
            if (Glob.IsMatch(route.Filter.Name, channel))
                _matches.Add(route);
        }

        return _matches;
    }

    /// <summary>Applies an entry from another silo, and returns the routes whose subscribers must receive it.</summary>
    public IEnumerable<TopicRoute> Apply(TopicLink link, TopicEntry entry)
    {
        switch (entry.Kind)
        {
            case TopicEntryKind.Message:
                return Match(entry.Name!, entry.IsSharded is true);
            case TopicEntryKind.Gap:
                return All;
            case TopicEntryKind.Channel or TopicEntryKind.Pattern:
                int sharded = entry.ShardCount ?? 0;
                foreach (TopicFilter filter in FiltersOf(entry))
                    SetRemote(filter, link, filter.IsSharded ? sharded : entry.Count - sharded);
                break;
            case TopicEntryKind.ListStart:
                RemoveRemote(link);
                break;
            case TopicEntryKind.ListEnd:
                link.OnListed();
                break;
        }

        return [];
    }

    /// <summary>Adds or removes a local subscription, and returns its route if that changed anything.</summary>
    public TopicRoute? SetLocal(TopicFilter filter, ITopicSubscriber subscriber, bool isSubscribed)
    {
        TopicRoute route = Find(filter) ?? new TopicRoute(filter);
        if (!route.SetLocal(subscriber, isSubscribed))
            return null;
        LocalCount += isSubscribed ? 1 : -1;
        Store(route);
        return route;
    }

    /// <summary>Sets the number of subscriptions on another silo.</summary>
    public void SetRemote(TopicFilter filter, TopicLink link, int count)
    {
        TopicRoute route = Find(filter) ?? new TopicRoute(filter);
        route.SetRemote(link, count);
        Store(route);
    }

    /// <summary>Removes all subscriptions of another silo.</summary>
    public void RemoveRemote(TopicLink link)
    {
        foreach (TopicRoute route in All.ToArray())
            SetRemote(route.Filter, link, 0);
    }

    private void Store(TopicRoute route)
    {
        if (route.Count == 0)
            TableOf(route.Filter).Remove(route.Filter);
        else
            TableOf(route.Filter).TryAdd(route.Filter, route);
    }

    private Dictionary<TopicFilter, TopicRoute> TableOf(TopicFilter filter) => filter.IsPattern ? _patterns : _channels;
}

/// <summary>The subscriptions to one channel or pattern.</summary>
internal sealed class TopicRoute(TopicFilter filter)
{
    private HashSet<ITopicSubscriber>? _local;
    private ITopicSubscriber[]? _snapshot;

    public TopicFilter Filter => filter;

    /// <summary>The number of subscriptions in the cluster.</summary>
    public int Count { get; private set; }

    /// <summary>This silo's subscribers. The array never changes, so it can be used outside the lock.</summary>
    public ITopicSubscriber[] Local => _snapshot ??= _local is null ? [] : [.. _local];

    /// <summary>The other silos that have subscribers.</summary>
    public (TopicLink Link, int Count)[] Remote { get; private set; } = [];

    /// <summary>The number of subscriptions on this silo.</summary>
    public int LocalCount => _local?.Count ?? 0;

    public bool SetLocal(ITopicSubscriber subscriber, bool isSubscribed)
    {
        _local ??= new HashSet<ITopicSubscriber>(ReferenceEqualityComparer.Instance);
        if (!(isSubscribed ? _local.Add(subscriber) : _local.Remove(subscriber)))
            return false;
        _snapshot = null;
        Count += isSubscribed ? 1 : -1;
        return true;
    }

    public void SetRemote(TopicLink link, int count)
    {
        IEnumerable<(TopicLink Link, int Count)> others = Remote.Where(remote => remote.Link != link);
        Remote = count > 0 ? [.. others, (link, count)] : [.. others];
        Count = LocalCount + Remote.Sum(static remote => remote.Count);
    }
}
