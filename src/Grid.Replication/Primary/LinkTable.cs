using System.Collections;
using System.Diagnostics.CodeAnalysis;

namespace Grid.Replication.Primary;

/// <summary>
/// A primary's links, at most one for each silo, sorted by silo name. A list is used because there are few links and each turn enumerates
/// them several times without allocating.
/// </summary>
internal sealed class LinkTable : IEnumerable<PrimaryLink>
{
    private readonly List<PrimaryLink> _links = [];

    public bool IsEmpty => _links.Count == 0;

    public List<PrimaryLink>.Enumerator GetEnumerator() => _links.GetEnumerator();

    /// <summary>Returns a copy of the links, for a loop that may end some.</summary>
    public PrimaryLink[] ToArray() => [.. _links];

    public bool TryFind(string silo, [NotNullWhen(true)] out PrimaryLink? link)
    {
        foreach (PrimaryLink candidate in _links)
        {
            if (candidate.Silo != silo)
                continue;
            link = candidate;
            return true;
        }

        link = null;
        return false;
    }

    /// <summary>Finds a silo's link, unless it belongs to another attach.</summary>
    public bool TryFind(string silo, long attach, [NotNullWhen(true)] out PrimaryLink? link) =>
        TryFind(silo, out link) && link.Attach == attach;

    public bool Contains(PrimaryLink link) => TryFind(link.Silo, out PrimaryLink? there) && there == link;

    /// <exception cref="ArgumentException">The silo already has a link.</exception>
    public void Add(PrimaryLink link)
    {
        int place = PlaceOf(link.Silo);
        if (place >= 0)
            throw new ArgumentException($"{link.Silo} already has a link.", nameof(link));
        _links.Insert(~place, link);
    }

    /// <summary>Removes a silo's link, if it has one.</summary>
    public void Remove(string silo)
    {
        int place = PlaceOf(silo);
        if (place >= 0)
            _links.RemoveAt(place);
    }

    public void Clear() => _links.Clear();

    IEnumerator<PrimaryLink> IEnumerable<PrimaryLink>.GetEnumerator() => GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>Returns the index of a silo's link, or the bitwise complement of its insertion index.</summary>
    private int PlaceOf(string silo)
    {
        for (int i = 0; i < _links.Count; i++)
        {
            int order = string.CompareOrdinal(_links[i].Silo, silo);
            if (order >= 0)
                return order == 0 ? i : ~i;
        }

        return ~_links.Count;
    }
}
