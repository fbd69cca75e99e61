using Grid.Commands.SortedSets;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Commands.Geospatial;

/// <summary>The syntax of a search command.</summary>
internal enum GeoSyntax
{
    /// <summary><c>key longitude latitude radius unit</c>, and options.</summary>
    Radius,

    /// <summary><c>key member radius unit</c>, and options.</summary>
    RadiusByMember,

    /// <summary><c>key</c>, and options that include the center and the shape.</summary>
    Search,
}

/// <summary>The arguments of a search.</summary>
/// <param name="set">The searched set, in which a member at the center is looked up.</param>
/// <param name="syntax">The syntax.</param>
/// <param name="canStore">Whether the command can store its result.</param>
internal sealed class GeoQuery(SortedSet set, GeoSyntax syntax, bool canStore)
{
    private const int MinVertices = 3;

    private (CenterKind Kind, GeoPoint Point) _center;
    private (ShapeKind Kind, double Width, double Height) _size;
    private GeoPoint[] _vertices = [];

    private enum CenterKind
    {
        None,
        Member,
        Position,
    }

    private enum ShapeKind
    {
        None,
        Circle,
        Box,
        Polygon,
    }

    public GeoShape Shape => _size.Kind switch
    {
        ShapeKind.Circle => new GeoCircle(_center.Point, _size.Width * MetersPerUnit),
        ShapeKind.Box => new GeoBox(_center.Point, _size.Width * MetersPerUnit, _size.Height * MetersPerUnit),
        _ => new GeoPolygon(_vertices),
    };

    public double MetersPerUnit { get; private set; } = 1;

    public bool WithDistance { get; private set; }

    public bool WithHash { get; private set; }

    public bool WithPosition { get; private set; }

    /// <summary>Whether the farthest matches come first, or null if they are not sorted.</summary>
    public bool? IsDescending { get; private set; }

    /// <summary>The maximum number of matches, or null for all.</summary>
    public long? Count { get; private set; }

    /// <summary>Whether the search ends when it has found <see cref="Count"/> matches.</summary>
    public bool TakesAny { get; private set; }

    /// <summary>The index of the key in which to store the result, or 0.</summary>
    public int DestinationIndex { get; private set; }

    public bool StoresDistance { get; private set; }

    /// <summary>Returns the index of a syntax's first option, if the source key is the first argument.</summary>
    public static int FirstOptionOf(GeoSyntax syntax) => syntax switch { GeoSyntax.Radius => 6, GeoSyntax.RadiusByMember => 5, _ => 2 };

    /// <summary>Returns the length of a unit in meters.</summary>
    /// <exception cref="CommandException">The unit is unknown.</exception>
    public static double ParseUnit(CommandArguments arguments, int index) =>
        arguments.Is(index, "M"u8) ? 1
        : arguments.Is(index, "KM"u8) ? 1000
        : arguments.Is(index, "FT"u8) ? 0.3048
        : arguments.Is(index, "MI"u8) ? 1609.34
        : throw new CommandException("ERR unsupported unit provided. please use M, KM, FT, MI");

    /// <exception cref="CommandException">An argument is invalid.</exception>
    public void Parse(CommandArguments arguments)
    {
        DestinationIndex = syntax == GeoSyntax.Search && canStore ? 1 : 0;
        int first = FirstOptionOf(syntax) + DestinationIndex;
        if (syntax == GeoSyntax.Radius || (syntax == GeoSyntax.RadiusByMember && set.Count > 0))
        {
            _center.Point = syntax == GeoSyntax.Radius ? GeoPoint.Parse(arguments, 2) : Locate(arguments[2]);
            ParseRadius(arguments, first - 2);
        }

        for (int i = first; i < arguments.Count; i++)
        {
            if (!TryParseOutput(arguments, ref i) && !(syntax == GeoSyntax.Search && TryParseArea(arguments, ref i)))
                throw CommandException.Syntax();
        }

        Validate(arguments[0]);
        if (Count is not null && !TakesAny)
            IsDescending ??= false;
    }

    private static double ParseLength(CommandArguments arguments, int index, string name) =>
        NumberText.TryParse(arguments[index], out double length) ? length : throw new CommandException($"ERR need numeric {name}");

    private bool TryParseOutput(CommandArguments arguments, ref int i)
    {
        bool namesDestination = canStore && syntax != GeoSyntax.Search;
        if (arguments.Is(i, "WITHDIST"u8))
            WithDistance = true;
        else if (arguments.Is(i, "WITHHASH"u8))
            WithHash = true;
        else if (arguments.Is(i, "WITHCOORD"u8))
            WithPosition = true;
        else if (arguments.Is(i, "ANY"u8))
            TakesAny = true;
        else if (arguments.Is(i, "ASC"u8) || arguments.Is(i, "DESC"u8))
            IsDescending = arguments.Is(i, "DESC"u8);
        else if (arguments.IsOption(i, "COUNT"u8))
            Count = arguments.Integer(++i) is > 0 and var count ? count : throw new CommandException("ERR COUNT must be > 0");
        else if (namesDestination && (arguments.IsOption(i, "STORE"u8) || arguments.IsOption(i, "STOREDIST"u8)))
            (StoresDistance, DestinationIndex) = (arguments.Is(i, "STOREDIST"u8), ++i);
        else if (canStore && !namesDestination && arguments.Is(i, "STOREDIST"u8))
            StoresDistance = true;
        else
            return false;
        return true;
    }

    private bool TryParseArea(CommandArguments arguments, ref int i)
    {
        if (arguments.IsOption(i, "FROMMEMBER"u8) && _center.Kind != CenterKind.Position && _size.Kind != ShapeKind.Polygon)
            (_center, i) = ((CenterKind.Member, set.Count > 0 ? Locate(arguments[i + 1]) : default), i + 1);
        else if (arguments.IsOption(i, "FROMLONLAT"u8, values: 2) && _center.Kind != CenterKind.Member && _size.Kind != ShapeKind.Polygon)
            (_center, i) = ((CenterKind.Position, GeoPoint.Parse(arguments, i + 1)), i + 2);
        else if (arguments.IsOption(i, "BYRADIUS"u8, values: 2) && _size.Kind is ShapeKind.None or ShapeKind.Circle)
            i = ParseRadius(arguments, i + 1);
        else if (arguments.IsOption(i, "BYBOX"u8, values: 3) && _size.Kind is ShapeKind.None or ShapeKind.Box)
            i = ParseBox(arguments, i + 1);
        else if (arguments.IsOption(i, "BYPOLYGON"u8, values: 2) && _center.Kind == CenterKind.None && _size.Kind == ShapeKind.None)
            i = ParsePolygon(arguments, i + 1);
        else
            return false;
        return true;
    }

    /// <returns>The index of the shape's last argument.</returns>
    private int ParseRadius(CommandArguments arguments, int index)
    {
        double radius = ParseLength(arguments, index, "radius");
        _size = radius >= 0 ? (ShapeKind.Circle, radius, radius) : throw new CommandException("ERR radius cannot be negative");
        MetersPerUnit = ParseUnit(arguments, index + 1);
        return index + 1;
    }

    /// <inheritdoc cref="ParseRadius"/>
    private int ParseBox(CommandArguments arguments, int index)
    {
        _size = (ShapeKind.Box, ParseLength(arguments, index, "width"), ParseLength(arguments, index + 1, "height"));
        if (_size.Width < 0 || _size.Height < 0)
            throw new CommandException("ERR height or width cannot be negative");
        MetersPerUnit = ParseUnit(arguments, index + 2);
        return index + 2;
    }

    /// <inheritdoc cref="ParseRadius"/>
    private int ParsePolygon(CommandArguments arguments, int index)
    {
        long count = arguments.Integer(index, min: long.MinValue, "ERR invalid number of vertices");
        if (count < MinVertices || count > (arguments.Count - index - 1) / 2)
            throw new CommandException($"ERR GEOSEARCH BYPOLYGON must have at least {MinVertices} vertices");
        (_size.Kind, _vertices) = (ShapeKind.Polygon, new GeoPoint[count]);
        for (int i = 0; i < count; i++)
            _vertices[i] = GeoPoint.Parse(arguments, index + 1 + (2 * i));
        return index + (2 * _vertices.Length);
    }

    private GeoPoint Locate(ReadOnlySpan<byte> member) => GeoPoint.FromScore(
        set.ScoreOf(member) ?? throw new CommandException($"ERR member {CommandException.Quote(member)} does not exist"));

    private void Validate(ReadOnlySpan<byte> command)
    {
        if (DestinationIndex != 0 && (WithDistance || WithHash || WithPosition))
        {
            string subject = syntax == GeoSyntax.Search ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS";
            throw new CommandException($"ERR {subject} is not compatible with WITHDIST, WITHHASH and WITHCOORD options");
        }

        if (syntax == GeoSyntax.Search && _center.Kind == CenterKind.None && _size.Kind != ShapeKind.Polygon)
            throw new CommandException($"ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for {CommandException.Quote(command)}");
        if (syntax == GeoSyntax.Search && _size.Kind == ShapeKind.None)
            throw new CommandException($"ERR exactly one of BYRADIUS, BYBOX and BYPOLYGON can be specified for {CommandException.Quote(command)}");
        if (TakesAny && Count is null)
            throw new CommandException("ERR the ANY argument requires COUNT argument");
    }
}
