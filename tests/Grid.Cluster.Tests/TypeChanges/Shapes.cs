using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;

namespace Grid.Cluster.Tests.TypeChanges;

internal interface IShapeVisitor
{
    Task VisitAsync<T>(Shape<T> shape);
}

/// <summary>A generated type.</summary>
internal abstract class Shape
{
    /// <summary>Composes a type from generic ones.</summary>
    /// <param name="random">The seeded source.</param>
    /// <param name="hasCodec">Whether its classes have <c>[GenerateSerializer]</c>.</param>
    public static Shape Generate(Random random, bool hasCodec)
    {
        Shape shape = random.Next(5) switch
        {
            0 => new Shape<int>(static random => random.Next(-1, 3), static number => $"{number}"),
            1 => new Shape<string?>(static random => random.Next(4) switch { 0 => null, 1 => "", 2 => "2030-01-02T03:04:05Z", _ => "ä\"" },
                static text => text ?? "null"),
            2 => new Shape<decimal>(
                static random => random.Next(3) * 0.25m, static price => price.ToString("F2", CultureInfo.InvariantCulture)),
            3 => new Shape<DayOfWeek?>(static random => random.Next(3) == 0 ? null : (DayOfWeek)random.Next(2), static day => $"{day}"),
            _ => new Shape<DateTimeOffset>(
                static random => DateTimeOffset.UnixEpoch.ToOffset(TimeSpan.FromHours(random.Next(3))), static time => $"{time:O}"),
        };
        for (int depth = random.Next(1, 5); depth > 0; depth--)
            shape = random.Next(5) < 2 ? shape.InCollection(random) : hasCodec ? shape.InCodecClass(random) : shape.InPlainClass(random);
        return shape;
    }

    public abstract Task AcceptAsync(IShapeVisitor visitor);

    protected abstract Shape InCollection(Random random);

    protected abstract Shape InPlainClass(Random random);

    protected abstract Shape InCodecClass(Random random);
}

/// <param name="create">Generates a value.</param>
/// <param name="show">Describes all that a program can observe of a value, without a serializer.</param>
/// <param name="isLossy">Whether some format cannot restore all values.</param>
internal sealed class Shape<T>(Func<Random, T> create, Func<T, string> show, bool isLossy = false) : Shape
{
    public Func<Random, T> Create => create;

    public Func<T, string> Show => show;

    public bool IsLossy => isLossy;

    public override Task AcceptAsync(IShapeVisitor visitor) => visitor.VisitAsync(this);

    protected override Shape InCollection(Random random) => random.Next(10) switch
    {
        0 => Of<List<T>>(random => [.. Many(random)], ShowAll),
        1 => Of<T[]>(Many, ShowAll),
        2 => Of<IReadOnlyList<T>>(AnyList, ShowAll),
        3 => Of<IEnumerable<T>>(random => !IsLazy(random) ? AnyList(random) : Many(random).Where(static _ => true), ShowAll),
        4 => Of<Stack<T>>(random => new(Many(random)), ShowAll),
        5 => Of<ImmutableStack<T>>(random => ImmutableStack.Create(Many(random)), ShowAll),
        6 => Of<Queue<T>>(random => new(Many(random)), ShowAll),
        7 => Of<Dictionary<string, T>>(random => new(Named(random)), ShowMap),
        8 => Of<ConcurrentDictionary<string, T>>(random => new(Named(random), AnyComparer(random)), ShowMap, isLossy: true),
        _ => Of<(T, int)>(random => (create(random), random.Next(2)), pair => $"({show(pair.Item1)}, {pair.Item2})"),
    };

    protected override Shape InPlainClass(Random random) => random.Next(10) switch
    {
        0 => Of<Plain.Record<T>>(random => new(create(random), random.Next(2)), one => $"{show(one.Value)} {one.Count}"),
        1 => Of<Plain.Struct<T>>(random => new(create(random)), one => show(one.Value)),
        2 => Of<Plain.Initialized<T>>(Initialize, ShowInitialized),
        3 => Of<Plain.Normalizing<T>>(random => new() { Values = [.. Many(random)] }, one => $"{ShowAll(one.Values)} {one.Count}"),
        4 => Of<Plain.Paid<T>>(random => AnyPayment(random, hasHidden: false), ShowPayment),
        5 => Of<Plain.Paid<T>>(random => AnyPayment(random, hasHidden: true), ShowPayment, isLossy: true),
        6 => Of<Plain.Record<T>>(
            random => random.Next(2) == 0 ? new Plain.Record<T>(create(random), 0) : new Plain.Gift<T>(create(random), "Hi"),
            one => $"{show(one.Value)} {(one as Plain.Gift<T>)?.Message}",
            isLossy: true),
        7 => Of<Plain.Page<T>>(random => new Plain.Page<T> { Total = random.Next(2) }.With(Many(random)),
            page => $"{ShowAll(page)} {page.Total}", isLossy: true),
        8 => Of<Plain.Sparse<T>>(random => new() { Value = create(random), Credits = random.Next(2) },
            one => $"{show(one.Value)} {one.Credits}", isLossy: true),
        _ => Of<Plain.Initialized<T>>(random => Initialize(random) with { Blocked = new(AnyComparer(random)) { "eve", "EVE" } },
            ShowInitialized, isLossy: true),
    };

    protected override Shape InCodecClass(Random random) => random.Next(4) switch
    {
        0 => Of<Coded.Record<T>>(random => new(create(random), random.Next(2)), one => $"{show(one.Value)} {one.Count}"),
        1 => Of<Coded.Initialized<T>>(
            random => new() { Value = create(random), Credits = random.Next(2), Roles = random.Next(2) == 0 ? null : ["guest"] },
            one => $"{show(one.Value)} {one.Credits} {string.Join(',', one.Roles ?? ["null"])}"),
        2 => Of<Coded.Record<T>>(
            random => random.Next(2) == 0 ? new Coded.Record<T>(create(random), 0) : new Coded.Gift<T>(create(random)) { Message = "Hi" },
            one => $"{show(one.Value)} {(one as Coded.Gift<T>)?.Message}",
            isLossy: true),
        _ => Of<Coded.Forgetful<T>>(random => new() { Value = create(random), Visits = random.Next(2) },
            one => $"{show(one.Value)} {one.Visits}", isLossy: true),
    };

    private static StringComparer AnyComparer(Random random) =>
        random.Next(2) == 0 ? StringComparer.Ordinal : StringComparer.OrdinalIgnoreCase;

    /// <summary>Of a lazy sequence's elements, Grid can check only the objects that JSON has.</summary>
    private bool IsLazy(Random random) => random.Next(2) == 0 && (!isLossy || (typeof(T).DeclaringType == typeof(Plain) && !IsSequence));

    private static bool IsSequence => typeof(T).IsAssignableTo(typeof(System.Collections.IEnumerable));

    private Shape<TOuter> Of<TOuter>(Func<Random, TOuter> createOuter, Func<TOuter, string> showOuter, bool isLossy = false) =>
        new(createOuter, outer => outer is null ? "null" : $"<{showOuter(outer)}>", isLossy || IsLossy);

    private T[] Many(Random random) => [.. Enumerable.Range(0, random.Next(4)).Select(_ => create(random))];

    private IEnumerable<KeyValuePair<string, T>> Named(Random random) =>
        Many(random).Select(static (value, i) => KeyValuePair.Create($"k{i}", value));

    private IReadOnlyList<T> AnyList(Random random) => random.Next(5) switch
    {
        0 => Many(random),
        1 => Many(random).ToList(),
        2 => Many(random).AsReadOnly(),
        3 => (IReadOnlyList<T>)[create(random)],
        _ => [.. Many(random)],
    };

    private Plain.Paid<T> AnyPayment(Random random, bool hasHidden) => new(
        create(random),
        [.. Enumerable.Range(0, random.Next(3)).Select(amount => hasHidden && random.Next(2) == 0
            ? (Plain.Payment)new Plain.Transfer().Settle(random.Next(2) == 0)
            : new Plain.Cash(amount))]);

    private Plain.Initialized<T> Initialize(Random random) => new()
    {
        Value = create(random),
        Credits = random.Next(2),
        IsActive = random.Next(2) == 0,
        Roles = random.Next(3) switch { 0 => null, 1 => [], _ => ["guest"] },
        Limit = new("low", random.Next(2)),
        Blocked = { "eve" },
    };

    private string ShowAll(IEnumerable<T> values) => $"[{string.Join(", ", values.Select(show))}]";

    private string ShowMap(IDictionary<string, T> map) =>
        $"{string.Join(", ", map.OrderBy(static pair => pair.Key).Select(pair => $"{pair.Key}: {show(pair.Value)}"))} " +
        $"{map.ContainsKey("K0")}";

    private string ShowPayment(Plain.Paid<T> paid) => $"{show(paid.Value)} {string.Join(',', paid.Payments)}";

    private string ShowInitialized(Plain.Initialized<T> one) => $"{show(one.Value)} {one.Credits} {one.IsActive} {one.Limit} " +
        $"{string.Join(',', one.Roles ?? ["null"])} {one.Blocked.Count} {one.Blocked.Contains("Eve")}";
}
