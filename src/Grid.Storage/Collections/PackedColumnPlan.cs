using System.Runtime.CompilerServices;

namespace Grid.Storage.Collections;

/// <summary>Chooses the smallest of plain text and the forms of <see cref="Numerals"/> for a packed collection's column.</summary>
/// <param name="allowsNumerals">Whether the column may be numeric.</param>
/// <param name="isSorted">Whether the column is searched. Numerals have the order of their texts only if they have one width.</param>
/// <param name="isIndexed">See <see cref="Column.FormatOf"/>.</param>
internal struct PackedColumnPlan(bool allowsNumerals, bool isSorted, bool isIndexed)
{
    /// <summary>A shorter column is converted only if that saves <see cref="MinSavedBytes"/>.</summary>
    private const int MinNumericRows = 15;
    private const int MinSavedBytes = 18;

    private ColumnShape _shape;
    private bool _areNumerals = allowsNumerals;
    private int _width;
    private int _totalWidth;

    public readonly int Rows => _shape.Count;

    public readonly bool IsNumeric =>
        _areNumerals && _shape.Bytes(isIndexed) - NumericBytes >= (Rows >= MinNumericRows ? 1 : MinSavedBytes);

    public readonly byte Format => !IsNumeric ? _shape.Format(isIndexed) : HasOwnWidths ? Column.Lengths : (byte)_width;

    public readonly int Bytes => IsNumeric ? NumericBytes : _shape.Bytes(isIndexed);

    /// <summary>Whether a table of lengths takes less than padding all numerals to one width.</summary>
    private readonly bool HasOwnWidths => !isSorted && Rows + _totalWidth < _width * Rows;

    private readonly int NumericBytes => 1 + (HasOwnWidths ? Rows + _totalWidth : _width * Rows);

    /// <summary>Returns whether to plan a growing column of plain text again before a text is added. That is rarely the case.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool IsDue(int rows, ReadOnlySpan<byte> text) =>
        (rows == MinNumericRows || (rows is 3 or 7 && rows * (text.Length / 2) >= MinSavedBytes)) && !text.IsEmpty && Numerals.Fits(text);

    /// <summary>Returns the width of a numeral in a column with a table of lengths.</summary>
    public static int OwnWidthOf(int length) => Math.Max(1, Numerals.WidthOf(length));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Add(ReadOnlySpan<byte> text)
    {
        _shape.Add(text.Length);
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
        _width = Math.Max(_width, Numerals.WidthOf(text.Length));
    }
}
