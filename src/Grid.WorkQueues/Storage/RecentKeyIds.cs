using System.Runtime.CompilerServices;

namespace Grid.WorkQueues.Storage;

/// <summary>The IDs that this process has last computed from keys. Thread-safe.</summary>
/// <remarks>
/// A key without a marker has no job, which saves a search. An ID alone does not show that it comes from a key, because the recurring jobs
/// that version 0.5.0 stored have IDs of the same form and no marker. Forgetting an ID costs only time.
/// </remarks>
internal static class RecentKeyIds
{
    private static readonly StrongBox<Guid>?[] Slots = new StrongBox<Guid>?[4096];

    public static void Add(Guid id) => SlotOf(id) = new StrongBox<Guid>(id);

    public static bool Contains(Guid id) => SlotOf(id)?.Value == id;

    private static ref StrongBox<Guid>? SlotOf(Guid id) => ref Slots[(uint)id.GetHashCode() % Slots.Length];
}
