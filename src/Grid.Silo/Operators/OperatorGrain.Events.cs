using Grid.Client.Contracts.Operator;
using Grid.Silo.Contracts;
using Grid.Silo.Events;
using Grid.Silo.Keyspaces;
using Grid.Silo.Services;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Silo.Grains;

/// <content>Collects events, samples and keyspace statistics from all silos and merges them.</content>
internal sealed partial class OperatorGrain
{
    private const int EventsAskedMax = EventRing.EventsMax * 4;

    /// <inheritdoc/>
    public async Task<EventPage> GetEventsAsync(EventQuery query)
    {
        ArgumentNullException.ThrowIfNull(query);
        EventQuery bounded = query with { Most = Math.Clamp(query.Most, 1, EventsAskedMax) };
        (string Silo, IReadOnlyList<ClusterEvent>? Answer)[] answers = await AskEachAsync(silo => silo.GetEventsAsync(bounded));
        ClusterEvent[] events =
        [
            .. answers
                .SelectMany(static answer => answer.Answer ?? [])
                .OrderBy(static happened => happened.Time)
                .ThenBy(static happened => happened.Silo, StringComparer.Ordinal)
                .ThenBy(static happened => happened.Number)
                .DistinctBy(static happened => Identity(happened)),
        ];
        return new EventPage { Events = [.. events.TakeLast(bounded.Most)], Silent = Silent(answers) };
    }

    /// <inheritdoc/>
    public async Task<IReadOnlyList<SiloSamples>> GetSamplesAsync(DateTimeOffset? after)
    {
        (string Silo, SiloSamples? Answer)[] answers = await AskEachAsync(silo => silo.GetSamplesAsync(after));
        return [.. answers.Select(static answer => answer.Answer ?? new SiloSamples { Silo = answer.Silo, Samples = [], Answered = false })];
    }

    /// <inheritdoc/>
    public async Task<KeyspacePage> GetKeyspacesAsync(string? name)
    {
        (string Silo, IReadOnlyList<KeyspaceReport>? Answer)[] answers = await AskEachAsync(silo => silo.GetKeyspacesAsync(name));
        KeyspacesState stored = ServiceProvider.GetRequiredService<ClusterKeyspaces>().State;
        RoutingState routing = stored.Routing ?? new();
        Dictionary<string, string> rules = routing.Rules ?? [];
        return new KeyspacePage
        {
            Keyspaces = KeyspaceCensus.Merge(answers.SelectMany(static answer => answer.Answer ?? [])),
            Silent = Silent(answers),
            Defined = [.. stored.Keyspaces.Keys.Union(routing.SingleShard.Keys).Union(rules.Keys).Union((stored.Indexes ?? []).Keys)],
            PrefixRules = rules,
        };
    }

    /// <summary>Returns the key for deduplication. Every silo records the same membership events.</summary>
    private static (EventKind Kind, string Silo, long Number) Identity(ClusterEvent happened) =>
        happened.Kind is EventKind.SiloJoined or EventKind.SiloLeft or EventKind.SiloDead ? (happened.Kind, happened.About, 0) : (happened.Kind, happened.Silo, happened.Number);

    private static string[] Silent<T>((string Silo, T? Answer)[] answers)
        where T : class => [.. answers.Where(static answer => answer.Answer is null).Select(static answer => answer.Silo)];

    private Task<(string Silo, T? Answer)[]> AskEachAsync<T>(Func<IGridSiloService, ValueTask<T>> ask)
        where T : class => Task.WhenAll(membership.Current.Alive.Select(silo => AskOneAsync(silo, ask)));

    private async Task<(string Silo, T? Answer)> AskOneAsync<T>(string silo, Func<IGridSiloService, ValueTask<T>> ask)
        where T : class => (silo, await silos.AskAsync(silo, ask, AnswerTime, LogNoAnswer));
}
