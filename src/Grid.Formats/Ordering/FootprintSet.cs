using System.Runtime.InteropServices;

namespace Grid.Formats.Ordering;

/// <summary>Numbered operations, indexed by place, so that the cost of a search doesn't depend on how many there are.</summary>
/// <remarks>Not thread-safe.</remarks>
internal sealed class FootprintSet
{
    private readonly Dictionary<ulong, Users> _places = [];

    /// <summary>The highest number that was added, or 0.</summary>
    public long Last { get; private set; }

    public int PlaceCount => _places.Count;

    public void Add(in Footprint operation, long number)
    {
        Last = Math.Max(Last, number);
        foreach (PlaceUse use in operation.Uses)
        {
            ref Users? head = ref CollectionsMarshal.GetValueRefOrAddDefault(_places, use.Place, out _);
            Users? users = head;
            while (users is not null && users.Role != use.Role)
                users = users.Next;
            if (users is null)
                head = users = new Users(use.Role, head);
            users.First = Math.Min(users.First, number);
            users.Last = Math.Max(users.Last, number);
        }
    }

    /// <summary>Returns whether an operation must follow one that has a lower number.</summary>
    public bool HasEarlier(in Footprint operation, long number) =>
        Has(operation, number, static (role, users, number) => users.First < number && role.MustFollow(users.Role));

    /// <summary>Returns whether an operation must precede one that has a higher number.</summary>
    public bool HasLater(in Footprint operation, long number) =>
        Has(operation, number, static (role, users, number) => users.Last > number && users.Role.MustFollow(role));

    /// <summary>Returns whether a new operation must follow one whose number is at least <paramref name="lowest"/>.</summary>
    public bool HasEarlierFrom(in Footprint operation, long lowest) =>
        Has(operation, lowest, static (role, users, lowest) => users.Last >= lowest && role.MustFollow(users.Role));

    /// <summary>Frees the places that only operations with lower numbers use.</summary>
    public void TrimBelow(long number)
    {
        foreach ((ulong place, Users head) in _places)
        {
            Users? users = head;
            while (users is not null && users.Last < number)
                users = users.Next;
            if (users is null)
                _places.Remove(place);
        }
    }

    private bool Has(in Footprint operation, long number, Func<OrderRole, Users, long, bool> matches)
    {
        foreach (PlaceUse use in operation.Uses)
        {
            for (_places.TryGetValue(use.Place, out Users? users); users is not null; users = users.Next)
            {
                if (matches(use.Role, users, number))
                    return true;
            }
        }

        return false;
    }

    /// <summary>The lowest and the highest number of the operations with one role at one place.</summary>
    private sealed class Users(OrderRole role, Users? next)
    {
        public OrderRole Role => role;

        public Users? Next => next;

        public long First { get; set; } = long.MaxValue;

        public long Last { get; set; } = long.MinValue;
    }
}
