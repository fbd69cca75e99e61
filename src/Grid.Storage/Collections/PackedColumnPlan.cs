using System.Runtime.CompilerServices;

namespace Grid.Storage.Collections;

/// <summary>Chooses the smallest of plain text and the numeric forms for a packed collection's column.</summary>
/// <param name="allowsNumerals">Whether the column may be numeric.</param>
/// <param name="isSorted">Whether the column is searched. Numerals have the order of their texts only if they have one width.</param>
/// <param name="isIndexed">See <see cref="Column.FormatOf"/>.</param>
/// <param name="allowsIntegers">Whether a numeric column may hold <see cref="PackedIntegers"/>.</param>
internal struct PackedColumnPlan(bool allowsNumerals, bool isSorted, bool isIndexed, bool allowsIntegers = false)
{
    /// <summary>A shorter column is converted only if that saves <see cref="MinSavedBytes"/>.</summary>
    private const int MinNumericRows = 15;
    private const int MinSavedBytes = 14;

    private ColumnShape _shape;
    private bool _areNumerals = allowsNumerals;
    private bool _areIntegers = allowsIntegers;
    private int _numeralWidth;
    private int _integerWidth;
    private int _totalWidth;

    public readonly int Rows => _shape.Count;

    public readonly bool IsNumeric =>
        _areNumerals && _shape.Bytes(isIndexed) - NumericBytes >= (Rows >= MinNumericRows ? 1 : MinSavedBytes);

    /// <summary>Whether the column is numeric, and holds <see cref="PackedIntegers"/> in place of <see cref="Numerals"/>.</summary>
    public readonly bool HasIntegers => IsNumeric && Width < _numeralWidth;

    public readonly byte Format => !IsNumeric ? _shape.Format(isIndexed) : HasOwnWidths ? Column.Lengths : (byte)Width;

    public readonly int Bytes => IsNumeric ? NumericBytes : _shape.Bytes(isIndexed);

    private readonly int Width => _areIntegers ? Math.Min(_integerWidth, _numeralWidth) : _numeralWidth;

    /// <summary>Whether a table of lengths takes less than padding all numerals to one width.</summary>
    private readonly bool HasOwnWidths => !isSorted && Rows + _totalWidth < Width * Rows;

    private readonly int NumericBytes => 1 + (HasOwnWidths ? Rows + _totalWidth : Width * Rows);

    /// <summary>Returns whether to plan a growing column of plain text again before a text is added. That is rarely the case.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool IsDue(int rows, ReadOnlySpan<byte> text) =>
        (rows == MinNumericRows || (rows is 2 or 3 or 7 && rows * (text.Length / 2) >= MinSavedBytes))
        && !text.IsEmpty && Numerals.Fits(text);

    /// <summary>Returns the width of a numeral in a column with a table of lengths.</summary>
    public static int OwnWidthOf(int length) => Math.Max(1, Numerals.WidthOf(length));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Add(ReadOnlySpan<byte> text)
    {
        _shape.Add(text.Length);
        _areIntegers &= !text.IsEmpty;
        _totalWidth += OwnWidthOf(text.Length);
        Allow(text);
    }

    /// <summary>Makes the choice suit a string that is inserted later.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Allow(ReadOnlySpan<byte> text)
    {
        if (!_areNumerals || text.IsEmpty)
            return;
        _areNumerals = Numerals.Fits(text);
        _numeralWidth = Math.Max(_numeralWidth, Numerals.WidthOf(text.Length));
        if (!_areIntegers)
            return;
        _areIntegers = PackedIntegers.TryParse(text, out long number);
        _integerWidth = Math.Max(_integerWidth, PackedIntegers.WidthOf(number));
    }
}
